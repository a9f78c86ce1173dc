// Command release makes what is published of one version:
//
//	make release VERSION=v1.2.3
//
// For each platform it makes an archive of static programs and a bill of what they
// are made of (CycloneDX), and SHA256SUMS of all. Everything is a function of the
// sources, the version and the Go toolchain: who builds the same commit with the
// same toolchain gets the same bytes, in any folder, at any time, and can so check
// what somebody else has published.
//
// It refuses a tree with changes, and a toolchain older than the one go.mod asks
// for, since that one repairs known vulnerabilities.
//
// With the argument "images" (make images), it builds container images instead,
// without a daemon. It signs nothing, and uploads only images, on request.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:], os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, out io.Writer) error {
	if len(args) > 0 && args[0] == "images" {
		return runImages(ctx, args[1:], out)
	}
	flags := flag.NewFlagSet("release", flag.ContinueOnError)
	root := flags.String("root", ".", "folder of the sources")
	to := flags.String("out", "dist", "folder to write to; what is in it is replaced")
	version := flags.String("version", "", "version that the programs say they are")
	anyway := flags.Bool("anyway", false, "release for a try: say what would have been refused, and go on")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if !versionForm.MatchString(*version) {
		return fmt.Errorf("version %q is not like v1.2.3 or a commit", *version)
	}
	if err := fit(ctx, *root); err != nil {
		if !*anyway {
			return err
		}
		fmt.Fprintf(out, "NOT FIT TO PUBLISH: %v\n", err)
	}
	date, err := commitDate(ctx, *root)
	if err != nil {
		return err
	}
	if err := os.RemoveAll(*to); err != nil {
		return err
	}
	r := release{root: *root, out: *to, version: *version, date: date}
	for _, t := range targets {
		if err := r.make(ctx, t); err != nil {
			return fmt.Errorf("%s: %w", t, err)
		}
		fmt.Fprintf(out, "%s: %s\n", t, r.name(t))
	}
	return r.sum()
}

// make makes one platform's archive and its bill.
func (r release) make(ctx context.Context, t target) (err error) {
	temp, err := os.MkdirTemp("", "release-*")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(temp)) }()
	if err := r.build(ctx, t, temp); err != nil {
		return err
	}
	if err := os.MkdirAll(r.out, 0o755); err != nil {
		return err
	}
	var files []file
	for _, program := range t.programs {
		files = append(files, file{name: program, from: filepath.Join(temp, program), mode: 0o755})
	}
	if err := r.writeBill(t, files); err != nil {
		return err
	}
	for _, name := range papers {
		files = append(files, file{name: name, from: filepath.Join(r.root, name), mode: 0o644})
	}
	return r.writeArchive(t, files)
}
