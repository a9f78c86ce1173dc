package main

import "slices"

// experiments is the table of all that is measured, in the order of the run:
// what is quick and judged by a goal first, the large tables last.
func experiments() []experiment {
	return slices.Concat(
		commitExperiments(),
		fenceExperiments(),
		runExperiments(),
		claimExperiments(),
		leaseExperiments(),
		historyExperiments(),
		latencyExperiments(),
		processExperiments(),
		waitExperiments(),
		opsExperiments(),
		prefilterExperiments(),
		churnExperiments(),
		bigExperiments(),
	)
}
