// Package document reads the YAML and JSON files that users write.
//
// A file is either read without loss, or refused with an error that gives the line and the cause. Numbers keep their
// digits, aliases and merge keys are expanded, and every size is limited. The package does not know which fields a file
// may have.
package document
