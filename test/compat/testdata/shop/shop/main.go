// Command shop is a user's `leasehold` command, with the workflows and tools of package shop.
package main

import (
	"os"

	"github.com/leasehold/leasehold/pkg/command"
	"github.com/leasehold/leasehold/test/compat/testdata/shop"
)

func main() { os.Exit(command.Main(shop.Program())) }
