// Package textfmt formats text for people: escaped values, shell commands to paste, spelling suggestions and
// descriptions of a remote service's response. The CLI, the API, the console and notifications share it.
//
// It masks nothing, and escapes no markup.
package textfmt
