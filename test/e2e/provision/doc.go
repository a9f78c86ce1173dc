// Package provision runs examples/provision through faults and cancellations, with default settings.
package provision
