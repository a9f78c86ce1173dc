package api

import "strings"

// Labelled filters a list by task labels.
type Labelled struct {
	Label []string `query:"label,explode" doc:"a label of the task, as key=value; repeat to require several"`
}

func (in Labelled) labels() string { return strings.Join(in.Label, ",") }
