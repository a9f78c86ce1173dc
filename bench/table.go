package main

import "slices"

// experiments is the table of all that is measured, in the order of the run:
// the default figures first, the large tables last.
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
