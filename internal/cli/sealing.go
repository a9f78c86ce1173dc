package cli

import (
	"context"
	"errors"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
)

// sealer is what seals by this configuration; nil if there is nothing to seal.
func (e *env) sealer(ctx context.Context) (*datapolicy.Requests, *config.Config, error) {
	cfg, err := e.load("")
	if err != nil {
		return nil, nil, err
	}
	sealer, err := cfg.Sealer(ctx)
	return sealer, cfg, err
}

var errNoKeys = errors.New("data.seal_keyset and data.digest_keyset must be set")
