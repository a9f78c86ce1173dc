package config

import "github.com/leasehold/leasehold/internal/spelling"

func didYouMean(name string, candidates []string) string {
	if n := spelling.Nearest(name, candidates); n != "" {
		return " (did you mean " + n + "?)"
	}
	return ""
}
