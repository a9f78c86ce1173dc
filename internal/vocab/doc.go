// Package vocab defines the words that the ledger stores: the reasons of holds, the kinds of journal entry and the bases of evidence.
//
// Stored data depends on each word, so none may change. The SQL functions and the console's templates spell
// the words out, and test/docs/repo checks their spelling against this package.
//
// The constants are untyped, because exported types of pkg/ carry these words, and must not mention an internal type.
package vocab
