package cli_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/config"
)

const describedShop = `{"workflows": ["checkout", "true"], "tools": [
	{"name": "charge", "description": "Charge a card.\n\n  # Once: only.", "input_schema": {"properties": {"cents": {"maximum": 9007199254740993}}}},
	{"name": "ship"}]}`

func TestConfigCompleteAddsTheAppAndKeepsTheRest(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		file, kept string
	}{
		"empty list":    {"tools: [] # none yet\nworker: {slots: 7}", "slots: 7"},
		"empty section": {"worker: # defaults\ntools: # none yet\nlog: {level: warn}", "level: warn"},
		"JSON":          {`{"worker": {"slots": 7}}`, `"slots": 7`},
		"aliases":       {"tools:\n- name: charge\n  config: &c {capabilities: {approval: true}} # both\n- {name: ship, config: *c}", "approval: true"},
		"needs more":    {"contract: {reopen: lossless, platform_fences: true}", "lossless"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &served{t: t, dir: t.TempDir()}
			to := filepath.Join(s.dir, "complete.yaml")
			args := []string{"config", "complete", "--config", s.file("leasehold.yaml", tc.file), "--description", s.file("app.json", describedShop)}
			if code, _, said := s.run(append(args, "--to", to)...); code != 0 {
				t.Fatal(said)
			}
			_, printed, _ := s.run(args...)
			if written, _ := os.ReadFile(to); string(written) != printed {
				t.Errorf("wrote\n%s\nbut printed\n%s", written, printed)
			}
			for _, want := range []string{tc.kept, "9007199254740993", "/tools/charge", "/tools/ship"} {
				if !strings.Contains(printed, want) {
					t.Errorf("want %q in\n%s", want, printed)
				}
			}
			cfg, err := config.Load(config.Options{File: to, Environ: []string{"LEASEHOLD_CONTRACT_WITNESS_CONFIGMAP=witness"}})
			if err != nil || len(cfg.Tools) != 2 || !slices.Equal(cfg.Worker.App.Workflows, []string{"checkout", "true"}) {
				t.Errorf("%v: want two tools and two workflows in\n%s", err, printed)
			}
		})
	}
}

func TestConfigCompleteRefusesBadInput(t *testing.T) {
	t.Parallel()
	s := &served{t: t, dir: t.TempDir()}
	file := s.file("leasehold.yaml", "worker: {slots: 7}")
	for want, flags := range map[string][]string{
		"either --app":                 {"--app", "shop:app"},
		"or --description":             {"--description="},
		"--description: ":              {"--description", filepath.Join(s.dir, "missing")},
		"other.json is not the output": {"--description", s.file("other.json", "{}")},
		`did you mean "charge"`:        {"--config", s.file("misspelt.yaml", "tools: [{name: chrage}]")},
		"--to is the file of --config": {"--to", s.dir + "/./leasehold.yaml"},
		"--to: ":                       {"--to", s.dir},
		"--base-url":                   {"--base-url", "tools:9122"},
		"--set is not copied":          {"--set", "worker.slots=8"},
		"-o json":                      {"-o", "json"},
	} {
		code, _, said := s.run(append([]string{"config", "complete", "--config", file, "--description", s.file("app.json", describedShop)}, flags...)...)
		if code != 2 || !strings.Contains(said, want) {
			t.Errorf("%q: exit %d, want 2 and %q in: %s", flags, code, want, said)
		}
	}
}

func TestConfigCompleteReadsTheFileOfTheCurrentFolder(t *testing.T) {
	s := &served{t: t, dir: t.TempDir()}
	s.file("leasehold.yaml", "tools: [{name: charge, config: {capabilities: {approval: true}}}]")
	t.Chdir(s.dir)
	if _, printed, said := s.run("config", "complete", "--description", s.file("app.json", describedShop)); !strings.Contains(printed, "approval: true") {
		t.Errorf("the approval is missing: %s\n%s", said, printed)
	}
}
