// Package paging defines the list settings that the HTTP and MCP adapters share.
package paging

import "time"

// Config describes the pages of a remote service's list of effects.
type Config struct {
	// Items points to a page's array of entries. Empty means the whole page.
	Items string `yaml:"items"`
	// OperationID, RemoteID and At are JSON Pointers into an entry. At is the creation
	// time: RFC 3339, or Unix time in seconds (milliseconds if above 10^11).
	OperationID string `yaml:"operation_id"`
	RemoteID    string `yaml:"remote_id"`
	At          string `yaml:"at"`
	// Pattern is an optional regular expression whose one group extracts the
	// operation ID from a longer text.
	Pattern string `yaml:"pattern"`
	// Kept is how far back the list goes. Zero means no limit.
	Kept time.Duration `yaml:"kept"`
	// Whole declares that one response holds the entire list.
	Whole bool `yaml:"whole"`
	Next  Next `yaml:"next"`
	// Intent optionally points to an entry's copy of the value at the tool's intent_key. If the tool has no intent_key, Intent
	// points to the entry's copy of the whole request. Intent requires At, and a list that has no effects of other tools.
	Intent string `yaml:"intent"`
}

// Next describes how to find the next page.
type Next struct {
	// Token points to the page's cursor. A missing value, null, false or "" ends the list.
	Token string `yaml:"token"`
	// Last points to the cursor in the page's last entry. The list ends at an empty
	// page, or when the value at More is false.
	Last string `yaml:"last"`
	More string `yaml:"more"`
	// Count is "pages" for page numbers from 1, or "items" for an offset. An empty
	// page ends the list.
	Count string `yaml:"count"`
}
