package config

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"

	"github.com/leasehold/leasehold/internal/text/document"
)

// App configures the workflows of a Python app.
type App struct {
	// The app's workflows that this worker runs.
	Workflows []string `yaml:"workflows"`
	// Where `python -m leasehold workflows` listens. It must be on loopback, because the connection is not encrypted.
	Address string `yaml:"address"`
	// File with the token of that process. It is read for each execution.
	TokenFile string `yaml:"token_file"`
}

// Token returns the first token of the file.
func (a App) Token() (string, error) {
	if a.TokenFile == "" {
		return "", errors.New("worker.app.token_file: is missing: worker.app.workflows needs it")
	}
	text, err := document.ReadFile(a.TokenFile)
	if err != nil {
		return "", fmt.Errorf("worker.app.token_file: %w", err)
	}
	tokens := strings.Fields(string(text))
	if len(tokens) == 0 {
		return "", fmt.Errorf("worker.app.token_file: %s is empty", a.TokenFile)
	}
	return tokens[0], nil
}

func (c *Config) validateApp(p *problems) {
	if address, err := netip.ParseAddrPort(c.Worker.App.Address); err != nil || !address.Addr().IsLoopback() || address.Port() == 0 {
		p.add("worker.app.address", c.places["worker.app.address"], "must be a loopback address with a port, such as 127.0.0.1:9121")
	}
}
