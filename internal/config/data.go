package config

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/internal/text/document"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
)

// readData reads a tool's data policy strictly.
func readData(n *yaml.Node) (*datapolicy.Policy, error) {
	if n.Kind != yaml.MappingNode {
		return nil, errors.New("must be a section with request, result and evidence" + notThis(n))
	}
	var p datapolicy.Policy
	if err := decodeSettings(n, "data", &p); err != nil {
		return nil, err
	}
	return &p, p.Validate()
}

// Sealer returns the request encrypter for the configured tools, or nil if there are neither
// encrypted fields nor keys. Its error is an *Error.
func (c *Config) Sealer(ctx context.Context) (*datapolicy.Requests, error) {
	var p problems
	policies := map[string]*datapolicy.Policy{}
	var encrypting []Tool
	for _, t := range c.Tools {
		if t.Data == nil {
			continue
		}
		policies[t.Name] = t.Data
		if _, seals := t.Data.Encrypts(); seals {
			encrypting = append(encrypting, t)
		}
	}
	source := c.keySource(false, &p)
	if len(encrypting) == 0 && (source.Seal == "" || source.Digest == "") {
		return nil, p.err()
	}
	keys := c.keys(ctx, source, &p)
	for _, t := range encrypting {
		if field, _ := t.Data.Encrypts(); !keys.Seals() && len(p.list) == 0 {
			p.addTool(t, fmt.Errorf("%s: encrypt needs data.seal_keyset and data.digest_keyset", field))
		}
	}
	if err := p.err(); err != nil {
		return nil, err
	}
	sealer := datapolicy.NewRequests(keys, policies)
	for _, t := range encrypting {
		// The CLI lacks the adapters of custom kinds, so read only the capabilities section, which
		// all kinds share.
		var section struct {
			Capabilities tools.CapabilityConfig `yaml:"capabilities"`
		}
		if t.Config != nil && t.Config.Decode(&section) == nil {
			sealer.SetCapabilities(t.Name, section.Capabilities.Capabilities(false))
		}
	}
	return sealer, nil
}

// Guards returns the guards of the configured tools, for a process that calls them. Its error is an
// *Error.
func (c *Config) Guards(ctx context.Context, kms ...datapolicy.KMS) (map[string]tools.Guard, error) {
	guards, _, err := c.GuardsAndKeys(ctx, kms...)
	return guards, err
}

// SenderKeys loads all configured keysets, the private one included.
func (c *Config) SenderKeys(ctx context.Context, kms ...datapolicy.KMS) (*datapolicy.Keys, error) {
	var p problems
	keys := c.senderKeys(ctx, kms, &p)
	return keys, p.err()
}

func (c *Config) senderKeys(ctx context.Context, kms []datapolicy.KMS, p *problems) *datapolicy.Keys {
	source := c.keySource(true, p)
	source.KMS = kms
	return c.keys(ctx, source, p)
}

// GuardsAndKeys is Guards with their keys, which are nil if no tool encrypts.
func (c *Config) GuardsAndKeys(ctx context.Context, kms ...datapolicy.KMS) (map[string]tools.Guard, *datapolicy.Keys, error) {
	var p problems
	var keys *datapolicy.Keys
	out := map[string]tools.Guard{}
	for _, t := range c.Tools {
		if t.Data == nil {
			continue
		}
		if field, _ := t.Data.Encrypts(); field != "" {
			if keys == nil {
				keys = c.senderKeys(ctx, kms, &p)
			}
			if !keys.Opens() && p.err() == nil {
				p.addTool(t, fmt.Errorf("%s: encrypt needs data.seal_keyset, data.open_keyset and data.digest_keyset in a process that calls tools", field))
			}
		}
		out[t.Name] = datapolicy.NewGuard(t.Data, keys)
	}
	return out, keys, p.err()
}

// ResultGuard returns a guard that can encrypt a tool's result but not decrypt, or nil if the tool
// has no data policy.
func (c *Config) ResultGuard(ctx context.Context, name string) (tools.Guard, error) {
	t, _ := c.Tool(name)
	if t.Data == nil {
		return nil, nil
	}
	var p problems
	keys := c.keys(ctx, c.keySource(false, &p), &p)
	if field, _ := t.Data.Encrypts(); field != "" && !keys.Seals() && p.err() == nil {
		p.addTool(t, fmt.Errorf("%s: encrypt needs data.seal_keyset and data.digest_keyset", field))
	}
	return datapolicy.NewGuard(t.Data, keys), p.err()
}

func (c *Config) keys(ctx context.Context, source datapolicy.Source, p *problems) *datapolicy.Keys {
	keys, err := datapolicy.NewKeys(ctx, source)
	if err != nil {
		for _, e := range unjoin(err) {
			key, text, _ := strings.Cut(e.Error(), ": ")
			p.add(key, c.places[key], text)
		}
	}
	return keys
}

// ReadSealKeys copies the seal and digest keysets from their files into c, so that later changes to the files have no
// effect. A file that cannot be read is tried again when its keys are needed, and any error is reported then.
func (c *Config) ReadSealKeys() {
	read := func(text *Secret, file *string) {
		if *file == "" {
			return
		}
		if b, err := document.ReadFile(*file); err == nil {
			*text, *file = NewSecret(string(b)), ""
		}
	}
	read(&c.Data.SealKeyset, &c.Data.SealKeysetFile)
	read(&c.Data.DigestKeyset, &c.Data.DigestKeysetFile)
}

// keySource reads the keysets. It reads the private keyset only if opens is set, even if all
// processes share one configuration.
func (c *Config) keySource(opens bool, p *problems) datapolicy.Source {
	s := datapolicy.Source{
		Seal:   c.keysetText("data.seal_keyset", c.Data.SealKeyset, c.Data.SealKeysetFile, p),
		Digest: c.keysetText("data.digest_keyset", c.Data.DigestKeyset, c.Data.DigestKeysetFile, p),
	}
	if opens {
		s.Open = c.keysetText("data.open_keyset", c.Data.OpenKeyset, c.Data.OpenKeysetFile, p)
		s.KMSURI = c.Data.KMSURI
	}
	return s
}

func (c *Config) keysetText(key string, text Secret, file string, p *problems) string {
	if file == "" {
		return text.Reveal()
	}
	b, err := document.ReadFile(file)
	if err != nil {
		p.add(key+"_file", c.places[key+"_file"], err.Error())
	}
	return string(b)
}
