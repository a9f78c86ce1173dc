// Package checkout runs the programs of examples/checkout through faults and a rollout, with default settings.
package checkout
