package mcptool

import (
	"errors"
	"fmt"
	"strings"

	"github.com/leasehold/leasehold/internal/tool/secret"
)

var errControl = errors.New("holds a line break or another control character")

// read returns the parameter's value and adds any secret to known.
func (p Param) read(known *secret.Redactor) (string, error) {
	value := p.Value
	if p.ValueEnv != "" || p.ValueFile != "" {
		source, err := secret.From(p.ValueEnv, p.ValueFile)
		if err != nil {
			return "", err
		}
		if value, err = source(); err != nil {
			return "", err
		}
		known.Learn(value)
	}
	if strings.ContainsFunc(value, func(r rune) bool { return r < 0x20 && r != '\t' || r == 0x7f }) {
		return "", fmt.Errorf("%s: %w", p.Name, errControl)
	}
	return p.Prefix + value, nil
}
