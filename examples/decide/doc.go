// Package decide holds the files of the manual review walkthrough in README.md. test/docs runs it.
package decide
