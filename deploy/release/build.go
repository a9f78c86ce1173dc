package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"go/version"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// versionForm keeps quotes, spaces and paths out of flags and file names.
var versionForm = regexp.MustCompile(`^[0-9A-Za-z][0-9A-Za-z.+-]{0,63}$`)

// target is a platform, and what is made for it.
type target struct {
	os, arch string
	programs []string
}

func (t target) String() string { return t.os + "/" + t.arch }

// targets are what is released. The processes run on servers; the operator's tool
// runs where the operator sits.
var targets = []target{
	{"linux", "amd64", servers},
	{"linux", "arm64", servers},
	{"darwin", "amd64", []string{"leasehold"}},
	{"darwin", "arm64", []string{"leasehold"}},
}

var servers = []string{"dispatcher", "leasehold", "reconciler", "worker"}

// papers go into each archive beside the programs.
var papers = []string{"LICENSE", "README.md", "SECURITY.md", "config.example.yaml"}

// release is one version on its way into a folder.
type release struct {
	root, out, version string
	// date is the commit's: it stands for the time of the build, which must not
	// matter.
	date time.Time
}

// name is what an archive is called, without an ending.
func (r release) name(t target) string {
	return fmt.Sprintf("leasehold_%s_%s_%s", r.version, t.os, t.arch)
}

// linkFlags, before the version, are the Makefile's and the Dockerfile's too.
const linkFlags = "-s -w -X github.com/leasehold/leasehold/internal/app.Version="

// build compiles a platform's programs into dir, with the flags of the Makefile and
// the Dockerfile.
func (r release) build(ctx context.Context, t target, dir string) error {
	var packages []string
	for _, program := range t.programs {
		packages = append(packages, "./cmd/"+program)
	}
	return r.compile(ctx, t, dir+string(filepath.Separator), packages...)
}

// compile runs go build with the output and the further arguments.
func (r release) compile(ctx context.Context, t target, out string, more ...string) error {
	args := append([]string{"build", "-trimpath", "-buildvcs=false", "-mod=readonly", "-ldflags=" + linkFlags + r.version, "-o", out}, more...)
	// GOFLAGS and the processor's level are the builder's taste, and would show in
	// the programs.
	_, err := goCommand(ctx, r.root, []string{
		"CGO_ENABLED=0", "GOOS=" + t.os, "GOARCH=" + t.arch, "GOFLAGS=", "GOWORK=off", "GOAMD64=v1", "GOARM64=v8.0", "GOEXPERIMENT=",
	}, args...)
	return err
}

func goCommand(ctx context.Context, dir string, env []string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), env...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("go %s: %w\n%s", args[0], err, stderr.String())
	}
	return strings.TrimSpace(string(out)), nil
}

// fit reports why a tree should not be published, all reasons at once.
func fit(ctx context.Context, root string) error {
	asked, err := toolchain(filepath.Join(root, "go.mod"))
	if err != nil {
		return err
	}
	here, err := goCommand(ctx, root, nil, "env", "GOVERSION")
	if err != nil {
		return err
	}
	var faults error
	if version.Compare(here, asked) < 0 {
		faults = errors.Join(faults, fmt.Errorf("this is %s; go.mod asks for %s", here, asked))
	}
	if _, err := goCommand(ctx, root, nil, "mod", "verify"); err != nil {
		faults = errors.Join(faults, fmt.Errorf("a module is not what go.sum says: %w", err))
	}
	status := exec.CommandContext(ctx, "git", "status", "--porcelain")
	status.Dir = root
	changed, err := status.Output()
	if err != nil {
		faults = errors.Join(faults, fmt.Errorf("git status: %w", err))
	}
	if len(changed) > 0 {
		faults = errors.Join(faults, fmt.Errorf("the tree has changes:\n%s", changed))
	}
	return faults
}

// toolchain is the Go that a module asks to be built with, as "go1.2.3".
func toolchain(modFile string) (string, error) {
	text, err := os.ReadFile(modFile)
	if err != nil {
		return "", err
	}
	m := regexp.MustCompile(`(?m)^toolchain (go\S+)$`).FindSubmatch(text)
	if m == nil {
		return "", fmt.Errorf("%s names no toolchain", modFile)
	}
	return string(m[1]), nil
}

// commitDate is when the sources were committed; SOURCE_DATE_EPOCH, the seconds
// since 1970, stands in for it where there is no history.
func commitDate(ctx context.Context, root string) (time.Time, error) {
	text := os.Getenv("SOURCE_DATE_EPOCH")
	if text == "" {
		log := exec.CommandContext(ctx, "git", "log", "-1", "--format=%ct")
		log.Dir = root
		out, err := log.Output()
		if err != nil {
			return time.Time{}, fmt.Errorf("date of the commit (or set SOURCE_DATE_EPOCH): %w", err)
		}
		text = strings.TrimSpace(string(out))
	}
	seconds, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return time.Time{}, fmt.Errorf("date of the commit: %w", err)
	}
	return time.Unix(seconds, 0).UTC(), nil
}
