package config

import "github.com/leasehold/leasehold/internal/text/textfmt"

func didYouMean(name string, candidates []string) string {
	if n := textfmt.Nearest(name, candidates); n != "" {
		return " (did you mean " + n + "?)"
	}
	return ""
}
