package main

import (
	"bufio"
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"time"
)

// header describes the conditions of the run.
type header struct {
	Header   bool              `json:"header"`
	Started  time.Time         `json:"started"`
	Short    bool              `json:"short"`
	Commit   string            `json:"commit"`
	Machine  machine           `json:"machine"`
	Versions map[string]string `json:"versions"`
	Settings map[string]string `json:"settings"`
	// Only is the -only flag. A run with it is partial.
	Only string `json:"only,omitempty"`
}

type machine struct {
	OS     string `json:"os"`
	Arch   string `json:"arch"`
	CPUs   int    `json:"cpus"`
	CPU    string `json:"cpu"`
	Memory string `json:"memory"`
	Kernel string `json:"kernel"`
	// Load is the one-minute load average at the start. More than a few tenths means that the
	// machine was busy.
	Load string `json:"load"`
	// FsyncUS is the median time of an 8 kB write and fsync, in microseconds. It is measured in the
	// temporary directory, which holds the server's data.
	FsyncUS float64 `json:"fsync_us"`
}

func (b *bench) header(ctx context.Context) (header, error) {
	h := header{
		Header: true, Started: time.Now().UTC().Truncate(time.Second), Short: b.opts.short,
		Commit: b.opts.commit, Versions: map[string]string{}, Settings: map[string]string{}, Only: b.opts.only,
		Machine: machine{
			OS: runtime.GOOS, Arch: runtime.GOARCH, CPUs: runtime.NumCPU(),
			CPU: procLine("/proc/cpuinfo", "model name"), Memory: procLine("/proc/meminfo", "MemTotal"),
			Kernel: firstLine("/proc/sys/kernel/osrelease"), Load: firstLine("/proc/loadavg"),
		},
	}
	var err error
	if h.Machine.FsyncUS, err = fsyncTime(); err != nil {
		return h, fmt.Errorf("measure fsync: %w", err)
	}
	if h.Commit == "" {
		h.Commit = "unknown"
		if out, err := exec.CommandContext(ctx, "git", "describe", "--always", "--dirty").Output(); err == nil {
			h.Commit = strings.TrimSpace(string(out))
		}
	}
	h.Versions["go"] = runtime.Version()
	h.Versions["postgresql"] = b.server.cluster.Binaries().Version
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, dep := range info.Deps {
			switch dep.Path {
			case "github.com/jackc/pgx/v5", "github.com/riverqueue/river", "github.com/dbos-inc/dbos-transact-golang":
				h.Versions[dep.Path] = dep.Version
			}
		}
	}
	for name := range serverSettings() {
		v, err := b.server.show(ctx, name)
		if err != nil {
			return h, err
		}
		h.Settings[name] = v
	}
	b.note("commit %s, PostgreSQL %s, %d CPUs (%s), load %s", h.Commit, h.Versions["postgresql"],
		h.Machine.CPUs, h.Machine.CPU, h.Machine.Load)
	if b.opts.short {
		b.note("short form: it shows that everything runs; its numbers mean nothing")
	}
	return h, nil
}

// fsyncTime is the median of 200 writes of 8 kB with an fsync each.
func fsyncTime() (float64, error) {
	file, err := os.CreateTemp("", "leasehold-bench-*.fsync")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(file.Name())
	defer file.Close()
	var took []float64
	for block := make([]byte, 8192); len(took) < 200; {
		from := time.Now()
		if _, err := file.WriteAt(block, 0); err != nil {
			return 0, err
		}
		if err := file.Sync(); err != nil {
			return 0, err
		}
		took = append(took, us(time.Since(from)))
	}
	return roundTo(median(took), 3), nil
}

func firstLine(path string) string {
	text, err := os.ReadFile(path)
	if err != nil {
		return ""
	}
	line, _, _ := strings.Cut(string(text), "\n")
	return line
}

// procLine returns the value of a "key : value" line in a /proc file, or "".
func procLine(path, key string) string {
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close()
	for lines := bufio.NewScanner(f); lines.Scan(); {
		if name, value, ok := strings.Cut(lines.Text(), ":"); ok && strings.TrimSpace(name) == key {
			return strings.TrimSpace(value)
		}
	}
	return ""
}

func (h header) settings() string {
	var list []string
	for _, name := range slices.Sorted(maps.Keys(h.Settings)) {
		list = append(list, name+" "+h.Settings[name])
	}
	return strings.Join(list, ", ")
}

func (h header) String() string {
	form := "full run"
	if h.Short {
		form = "smoke test (not a measurement)"
	} else if h.Only != "" {
		form = "partial run"
	}
	return fmt.Sprintf("%s of commit %s on %s; PostgreSQL %s, Go %s; %d CPUs (%s), %s memory, fsync %g us; load at start %s",
		form, h.Commit, h.Started.Format("2006-01-02"), h.Versions["postgresql"], h.Versions["go"],
		h.Machine.CPUs, h.Machine.CPU, h.Machine.Memory, h.Machine.FsyncUS, h.Machine.Load)
}
