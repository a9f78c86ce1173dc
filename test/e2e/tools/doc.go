// Package tools tests adapters end to end, with real processes, a configuration file and
// PostgreSQL.
package tools
