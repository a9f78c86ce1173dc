// Package failover tests crashes, promotions and restores on real replicated PostgreSQL clusters.
// Leasehold must detect the loss of acknowledged writes, and must send nothing until an operator
// has acknowledged it.
package failover
