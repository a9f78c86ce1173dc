package browse

// NamedRunFactsSQL reads the facts of the runs $2.
//
// -- name: RunFacts
const NamedRunFactsSQL = `SELECT leasehold.run_facts($2, false, $1)`

// LiveRunFactsSQL reads the facts of live runs of the tenants $2, workflow $3 and queue $4.
//
// -- name: LiveRunFacts
const LiveRunFactsSQL = `SELECT leasehold.run_facts(s.runs, s.partial, $1) FROM leasehold.sample_live_runs($2, $3, $4) s`

// NamedRunsSQL reads the runs $2.
//
// -- name: GetRuns
const NamedRunsSQL = `WITH page AS (SELECT unnest($2::uuid[]) AS run_id)` + noEdge + readRuns
