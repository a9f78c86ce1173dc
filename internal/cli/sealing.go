package cli

import (
	"context"
	"errors"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
)

// sealer returns the configured request encrypter, or nil if nothing is encrypted.
func (e *env) sealer(ctx context.Context) (*datapolicy.Requests, *config.Config, error) {
	cfg, err := e.load("")
	if err != nil {
		return nil, nil, err
	}
	sealer, err := cfg.Sealer(ctx)
	return sealer, cfg, err
}

var errNoKeys = errors.New("data.seal_keyset and data.digest_keyset must be set")
