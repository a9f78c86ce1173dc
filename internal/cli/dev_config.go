package cli

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"

	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/text/document"
)

// These files in dev's folder have the same text. dev's child processes read childrenConfig. Other
// leasehold commands read commandsConfig, which is written only once the children are ready.
const (
	commandsConfig = "leasehold.yaml"
	childrenConfig = "processes.yaml"
)

// configure reads and checks the configuration, and reserves the children's ports. Checking here reports an error once,
// with the user's file and line. Otherwise each of three child processes would report it.
func (d *devSession) configure(ctx context.Context) (err error) {
	d.shiftingPorts.release()
	options := config.Options{File: d.configFile, Environ: os.Environ(), Set: d.set, Factories: d.program.Tools}
	if d.options.app != "" || d.options.stubbedApp != "" {
		options.File = d.appFileName()
		if options.Document, err = d.completeAppFile(ctx); err != nil {
			return err
		}
	}
	cfg, err := config.Load(options)
	if err != nil {
		return err
	}
	if err := cfg.RefuseSelection("dev"); err != nil {
		return err
	}
	if _, err := d.checkTools(cfg); err != nil {
		return err
	}
	d.cfg = cfg
	d.document = cmp.Or(options.Document, &yaml.Node{})
	if options.Document == nil && d.appFile() != "" {
		if d.document, err = document.Load(d.appFile()); err != nil {
			return fmt.Errorf("read --config: %w", err)
		}
	}
	return d.reserveAddresses(ctx)
}

// writeChildrenConfig writes the configuration with the connection strings of dev's database, and returns its text.
func (d *devSession) writeChildrenConfig() ([]byte, error) {
	// Sections stay nodes: decoding would round long numbers and rewrite dates.
	sections := map[string]*yaml.Node{}
	for i := 0; i+1 < len(d.document.Content); i += 2 {
		sections[d.document.Content[i].Value] = d.document.Content[i+1]
	}
	type login struct{ DSN string }
	roles := map[string]login{}
	for _, role := range []string{"migrator", "worker", "dispatcher", "reconciler", "callback", "operator"} {
		roles[role] = login{d.cluster.DSN(role)}
	}
	sections["database"] = &yaml.Node{}
	encodeErr := sections["database"].Encode(map[string]map[string]login{"roles": roles})
	// The user's contract is that of another database, whose witness must not get these heartbeats. This witness lies beside the
	// data, so the two are deleted together.
	sections["contract"] = &yaml.Node{}
	witnessErr := sections["contract"].Encode(map[string]string{"witness_file": filepath.Join(filepath.Dir(d.cluster.LogFile()), "witness.json")})
	text, err := yaml.Marshal(sections)
	if err := cmp.Or(encodeErr, witnessErr, err); err != nil {
		return nil, fmt.Errorf("write configuration: %w", err)
	}
	return text, replaceFile(filepath.Join(d.dir, childrenConfig), text)
}

// replaceFile never lets a concurrent command read half a file.
func replaceFile(name string, text []byte) error {
	if err := os.WriteFile(name+".new", text, 0o600); err != nil {
		return err
	}
	return os.Rename(name+".new", name)
}
