// Package leasehold is the root of the Leasehold module, which runs durable workflows
// with external side effects on one PostgreSQL primary.
//
// The libraries are under pkg. Write workflows with pkg/workflow and tool adapters with
// pkg/tools, link them into a program with pkg/runner, and submit tasks with pkg/client.
package leasehold
