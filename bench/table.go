package main

import "slices"

// experiments returns all experiments in run order: the default figures first and the large tables
// last.
func experiments() []experiment {
	return slices.Concat(
		stepExperiments(),
		runExperiments(),
		latencyExperiments(),
		replicaExperiments(),
		parkingExperiments(),
		agentExperiments(),
		httpExperiments(),
		backlogExperiments(),
		dispatchExperiments(),
		processExperiments(),
		commitExperiments(),
		fenceExperiments(),
		claimExperiments(),
		leaseExperiments(),
		historyExperiments(),
		waitExperiments(),
		opsExperiments(),
		prefilterExperiments(),
		churnExperiments(),
		bigExperiments(),
	)
}
