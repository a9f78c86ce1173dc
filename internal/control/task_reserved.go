package control

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// reservedIDs maps a prefix to the form of the task ids that Leasehold generates under it. A user's task with such an id would
// block the child, scheduled task or MCP call that needs the id. The prefix "compensate/" is not here, because the store refuses it.
// The SQL function submit_task refuses the same forms, and a test compares the two lists.
var reservedIDs = map[string]*regexp.Regexp{
	"child/":    regexp.MustCompile(`^[0-9a-f-]{36}/`),
	"schedule/": regexp.MustCompile(`^(.+/[0-9T:-]{19}Z$|[^/]+/trigger/)`),
	callPrefix:  regexp.MustCompile(`^[0-9a-f]{32}/`),
}

// hasReservedPrefix reports whether id begins with a prefix in reservedIDs. A caller with a limited
// scope may use no such id, even if the rest does not match the reserved form.
func hasReservedPrefix(id protocol.TaskID) bool {
	first, _, found := strings.Cut(string(id), "/")
	return found && reservedIDs[first+"/"] != nil
}

func hasReservedForm(id protocol.TaskID) bool {
	first, rest, _ := strings.Cut(string(id), "/")
	return hasReservedPrefix(id) && reservedIDs[first+"/"].MatchString(rest)
}

// checkReservedID refuses an id that Leasehold may need for a task of its own.
func checkReservedID(field string, id protocol.TaskID) error {
	if hasReservedForm(id) {
		return invalidField(field, fmt.Sprintf("%q has a form that is reserved for children, schedules and MCP calls", id))
	}
	return nil
}
