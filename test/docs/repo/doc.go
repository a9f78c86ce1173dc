// Package repo tests the repository rules that no linter can express. They cover files other
// than Go, compare files with each other, or follow imports and types across packages.
//
// The forbidden calls and libraries are in .golangci.yml.
package repo
