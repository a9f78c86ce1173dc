// Package decide is an example of resolving an unknown operation. Its test runs the commands in README.md.
package decide
