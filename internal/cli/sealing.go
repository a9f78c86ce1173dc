package cli

import (
	"context"
	"errors"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
)

// policyConfig returns the configuration that supplies the tools, data policies and keys. It reads the files only on
// the first call. Kubernetes updates mounted files before the dispatchers restart, so a console that reread them could
// use a key or rule that the dispatchers still lack.
func (e *env) policyConfig() (*config.Config, error) {
	p := &e.policy
	p.once.Do(func() {
		if p.cfg, p.err = e.load(""); p.err == nil {
			p.cfg.ReadSealKeys()
		}
	})
	return p.cfg, p.err
}

// sealer returns the configured request encrypter, or nil if nothing is encrypted.
func (e *env) sealer(ctx context.Context) (*datapolicy.Requests, *config.Config, error) {
	cfg, err := e.policyConfig()
	if err != nil {
		return nil, nil, err
	}
	sealer, err := cfg.Sealer(ctx)
	return sealer, cfg, err
}

var errNoKeys = errors.New("data.seal_keyset and data.digest_keyset must be set")
