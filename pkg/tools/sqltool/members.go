package sqltool

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// PostgreSQL reads a missing member of the request as NULL, so a misspelled one could erase a column, and the call would succeed.
// A request is therefore withheld if it lacks a member that the statement reads, and has one that the statement does not read.
// Either alone passes, because members may be optional or extra.

var memberRead = regexp.MustCompile(`(?i)@request\s*::\s*jsonb?\s*\)?\s*->>?\s*'([^']*)'`)

// membersRead returns the request's members that a statement reads. It returns nil if the statement also uses the request in
// another way, as by passing it to a function.
func membersRead(statement string) (names []string) {
	reads := memberRead.FindAllStringSubmatch(statement, -1)
	if len(reads) != strings.Count(statement, "@request") {
		return nil
	}
	for _, read := range reads {
		names = append(names, read[1])
	}
	return names
}

// missingMember returns an error if the request seems to have another name for one of the members that the statement reads.
func missingMember(read []string, request json.RawMessage) error {
	var members map[string]json.RawMessage
	if read == nil || json.Unmarshal(request, &members) != nil {
		return nil //nolint:nilerr // a request need not be an object
	}
	missing := slices.IndexFunc(read, func(name string) bool { return members[name] == nil })
	maps.DeleteFunc(members, func(name string, _ json.RawMessage) bool { return slices.Contains(read, name) })
	if missing < 0 || len(members) == 0 {
		return nil
	}
	return fmt.Errorf("the request lacks the member %q, and has one that the statement does not read. "+
		"Correct the request, or give the tool an input_schema", read[missing])
}
