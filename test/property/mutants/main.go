// Command mutants checks that tests cover the guards of the four invariants, of purging and of
// replay. It removes one guard at a time from a copy of the tree, together with any
// trigger or constraint that repeats it, and runs the guard's test:
//
//	make mutants
//	make mutants ONLY='renew|replay'
//
// A mutant is killed only if the named test fails. It is broken if it does not compile, if
// PostgreSQL rejects its SQL, or if its pattern does not match exactly once.
//
// The command says nothing about guards that are not in its table.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"syscall"
	"time"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:], os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "mutants:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, out io.Writer) error {
	flags := flag.NewFlagSet("mutants", flag.ContinueOnError)
	only := flags.String("only", "", "regular expression of the mutants to run; empty is all")
	list := flags.Bool("list", false, "list the mutants and their tests, and exit")
	limit := flags.Duration("limit", 2*time.Hour, "how long all of it may take")
	if err := flags.Parse(args); err != nil {
		return err
	}
	chosen, err := choose(*only)
	if err != nil {
		return err
	}
	if *list {
		_, err := io.WriteString(out, markdown(chosen))
		return err
	}
	ctx, stop := context.WithTimeout(ctx, *limit)
	defer stop()
	copied, err := copyTree(ctx, ".")
	if err != nil {
		return fmt.Errorf("copy the tree: %w", err)
	}
	defer copied.remove()
	if err := checkPatterns(copied.dir, chosen); err != nil {
		return err
	}

	began := time.Now()
	if err := baseline(ctx, copied.dir, chosen); err != nil {
		return fmt.Errorf("baseline: %w", err)
	}
	fmt.Fprintf(out, "baseline: the killing tests pass without a mutant (%.0f s)\n\n", time.Since(began).Seconds())
	return runAll(ctx, copied.dir, chosen, out)
}

func choose(only string) ([]mutant, error) {
	want, err := regexp.Compile(only)
	if err != nil {
		return nil, fmt.Errorf("only: %w", err)
	}
	var chosen []mutant
	for _, m := range table() {
		if want.MatchString(m.name) {
			chosen = append(chosen, m)
		}
	}
	if len(chosen) == 0 {
		return nil, fmt.Errorf("only: no mutant is called like %q", only)
	}
	return chosen, nil
}

// checkPatterns reports outdated patterns before any test runs.
func checkPatterns(dir string, chosen []mutant) error {
	var all error
	for _, m := range chosen {
		if _, err := m.mutated(dir); err != nil {
			all = errors.Join(all, err)
		}
	}
	return all
}
