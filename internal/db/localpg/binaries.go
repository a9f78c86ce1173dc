package localpg

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// MinMajor is the oldest server that Leasehold's schema supports.
const MinMajor = 15

// ErrNoBinaries means that no usable server binaries were found or downloaded. The message says
// what to install. Nothing on the machine was changed.
var ErrNoBinaries = errors.New("no usable PostgreSQL server binaries")

// Binaries is a directory with initdb and postgres, both verified to run as the server's user.
type Binaries struct {
	Dir     string
	Major   int
	Version string // as the server prints it, such as "16.4"
}

// FindOptions narrows the search. The zero value accepts any supported version from anywhere.
type FindOptions struct {
	// Dir, if set, is the only directory searched. A broken configured path is reported instead of
	// falling back to another server.
	Dir string
	// Major, when set, is the only acceptable major version.
	Major int
	// NoFetch disables downloading as a last resort.
	NoFetch bool
	// CacheDir stores downloads. The default is the user's cache directory, or /var/cache/leasehold
	// for root.
	CacheDir string
}

// Find locates server binaries. Without a configured directory, it searches PATH, the Debian, Red Hat and Homebrew
// directories and the download cache. If that fails, it downloads binaries, unless opts.NoFetch is set. The error says
// why each candidate was rejected.
func Find(ctx context.Context, opts FindOptions) (Binaries, error) {
	acct, err := serverAccount()
	if err != nil {
		return Binaries{}, err
	}
	if opts.Dir != "" {
		found, err := inspect(ctx, acct, opts.Dir, opts.Major)
		if err != nil {
			return Binaries{}, fmt.Errorf("%w in the configured directory: %w", ErrNoBinaries, err)
		}
		return found, nil
	}
	var refusals []error
	for _, dir := range candidateDirs() {
		found, err := inspect(ctx, acct, dir, opts.Major)
		if err == nil {
			return found, nil
		}
		refusals = append(refusals, err)
	}
	if opts.NoFetch {
		refusals = append(refusals, errors.New("download: disabled"))
		return Binaries{}, notFound(opts.Major, refusals)
	}
	found, err := fetch(ctx, acct, opts)
	if err == nil {
		return found, nil
	}
	return Binaries{}, notFound(opts.Major, append(refusals, err))
}

func notFound(major int, refusals []error) error {
	wanted := "PostgreSQL " + strconv.Itoa(MinMajor) + " or newer"
	if major != 0 {
		wanted = "PostgreSQL " + strconv.Itoa(major)
	}
	lines := []string{
		"install " + wanted + " in one of these ways:",
		"  Debian, Ubuntu:  apt-get install postgresql",
		"  Fedora, RHEL:    dnf install postgresql-server",
		"  macOS:           brew install postgresql@16",
		"  with micromamba, mamba or conda on the PATH, network access to conda-forge is enough",
		"or specify the directory that contains initdb and postgres; tried:",
	}
	for _, refusal := range refusals {
		lines = append(lines, "  "+refusal.Error())
	}
	return fmt.Errorf("%w: %s", ErrNoBinaries, strings.Join(lines, "\n"))
}

// candidateDirs lists existing directories in order of preference, without duplicates. PATH comes
// first because the user chose it. Within each other location, the newest version is first.
func candidateDirs() []string {
	var dirs []string
	add := func(dir string) {
		// Resolve a link such as /usr/local/bin/postgres, because the files next to the link may
		// belong to another installation.
		real, err := filepath.EvalSymlinks(filepath.Join(dir, "postgres"))
		if err != nil {
			return
		}
		dir = filepath.Dir(real)
		if !slices.Contains(dirs, dir) {
			dirs = append(dirs, dir)
		}
	}
	if path, err := exec.LookPath("postgres"); err == nil {
		add(filepath.Dir(path))
	}
	for _, pattern := range []string{
		"/usr/lib/postgresql/*/bin",
		"/usr/pgsql-*/bin",
		"/opt/homebrew/opt/postgresql@*/bin",
		"/usr/local/opt/postgresql@*/bin",
		"/home/linuxbrew/.linuxbrew/opt/postgresql@*/bin",
		"/Applications/Postgres.app/Contents/Versions/*/bin",
		"/usr/bin",
	} {
		matches, err := filepath.Glob(pattern)
		if err != nil {
			continue // unreachable: the patterns are valid constants
		}
		slices.SortFunc(matches, func(a, b string) int { return cmp.Compare(majorInPath(b), majorInPath(a)) })
		for _, dir := range matches {
			add(dir)
		}
	}
	return dirs
}

var digits = regexp.MustCompile(`[0-9]+`)

func majorInPath(path string) int {
	major, err := strconv.Atoi(digits.FindString(path))
	if err != nil {
		return 0
	}
	return major
}

var versionLine = regexp.MustCompile(`\(PostgreSQL\) (([0-9]+)\S*)`)

// inspect runs initdb and postgres from dir with --version, as the server's user. This detects a missing file or shared
// library, a wrong architecture and an inaccessible directory.
func inspect(ctx context.Context, acct account, dir string, major int) (Binaries, error) {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	found := Binaries{Dir: dir}
	for _, program := range []string{"initdb", "postgres"} {
		path := filepath.Join(dir, program)
		if _, err := os.Stat(path); err != nil {
			return Binaries{}, fmt.Errorf("%s: no %s", dir, program)
		}
		out, err := acct.command(ctx, path, "--version").CombinedOutput()
		if err != nil {
			return Binaries{}, fmt.Errorf("%s: run as user %s: %w: %s", path, acct.name, err, strings.TrimSpace(string(out)))
		}
		match := versionLine.FindStringSubmatch(string(out))
		if match == nil {
			return Binaries{}, fmt.Errorf("%s: unknown version %q", path, strings.TrimSpace(string(out)))
		}
		found.Version = match[1]
		found.Major, _ = strconv.Atoi(match[2])
	}
	if found.Major < MinMajor {
		return Binaries{}, fmt.Errorf("%s: version %s is older than %d", dir, found.Version, MinMajor)
	}
	if major != 0 && found.Major != major {
		return Binaries{}, fmt.Errorf("%s: version %s, wanted %d", dir, found.Version, major)
	}
	return found, nil
}
