// Package archivefile exports archived tasks to gzipped NDJSON files, with a manifest of each
// file's digest.
//
// Every file in the manifest is complete. It is written, flushed, read back and verified before it
// is listed, and never changes afterwards. An interrupted export resumes after the last listed
// file. Each task's rows are checked against the digest that the database computed when it archived
// the task.
//
// The package does not access the database, encrypt data or delete files. Values that are encrypted
// in the ledger stay encrypted.
package archivefile
