package prefilter_test

import (
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/leasehold/leasehold/internal/app/prefilter"
	"github.com/leasehold/leasehold/pkg/worker"
)

func TestNewRejectsAnInvalidURLWithoutPrintingIt(t *testing.T) {
	t.Parallel()
	for _, url := range []string{
		"http://host", "redis://:secret@host:port", "", "secret", "unix://", "redis://h/secret",
		"redis://h?secret=1", "redis://h?pool_size=3", "redis://h?db=-1", "rediss://h?skip_verify=secret",
	} {
		_, err := prefilter.New(prefilter.Config{URL: url})
		if err == nil || strings.Contains(err.Error(), "secret") || !strings.Contains(err.Error(), "worker.prefilter.url") {
			t.Errorf("%q: %v", url, err)
		}
	}
}

func TestUnreachableRedisFallsBackToThePolicy(t *testing.T) {
	t.Parallel()
	for policy, want := range map[string]worker.Turn{prefilter.Acquire: worker.TurnTaken, prefilter.Wait: worker.TurnDrained} {
		f, _ := filter(t, "unix://"+t.TempDir()+"/none", func(c *prefilter.Config) { c.WhenUnavailable = policy })
		if turn, _ := f.Enter(t.Context()); turn != want {
			t.Errorf("%s: turn = %v, want %v", policy, turn, want)
		}
	}
}

func TestLogHasTheCauseButNoPartOfTheURL(t *testing.T) {
	t.Parallel()
	refusing := fakeRedis(t, func([]string) string { return "-WRONGPASS hunter2\r\n" })
	for url, want := range map[string]string{
		"unix://" + t.TempDir() + "/hunter2":                 "no such file",
		strings.Replace(refusing, "//", "//app:hunter2@", 1): "rejected the user name or password",
	} {
		var log strings.Builder
		f, _ := filter(t, url, func(c *prefilter.Config) { c.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
		f.Enter(t.Context())
		if strings.Contains(log.String(), "hunter2") || !strings.Contains(log.String(), want) {
			t.Errorf("%s: logged %q", url, &log)
		}
	}
}

func TestConnectionIsReplacedOnlyAfterAnError(t *testing.T) {
	t.Parallel()
	for refused, want := range map[string]int64{"nothing": 1, "SET": 2, "EVAL": 2} {
		var connections atomic.Int64
		url := fakeRedis(t, func(command []string) string {
			switch name := command[0]; {
			case name == "SELECT":
				connections.Add(1)
			case name == refused && connections.Load() == 1:
				return "-READONLY this server is a replica\r\n"
			case name == "EVALSHA":
				return "-NOSCRIPT not loaded\r\n"
			case name == "EVAL":
				return ":1\r\n"
			}
			return "+OK\r\n"
		})
		f, _ := filter(t, url+"/1", nil)
		for range 3 {
			_, leave := f.Enter(t.Context())
			leave(false)
		}
		if got := connections.Load(); got != want {
			t.Errorf("%s is refused: %d connections, want %d", refused, got, want)
		}
	}
}
