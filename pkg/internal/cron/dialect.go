package cron

import (
	"errors"
	"regexp"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Check validates the expression of a new or changed schedule. It also refuses another
// scheduler's syntax, which Parse may accept with a different meaning. The error is a
// *protocol.FieldError for "cron".
func Check(text string) error {
	if err := CheckDialect(text); err != nil {
		return &protocol.FieldError{Field: "cron", Err: err}
	}
	_, err := Parse(text, "UTC")
	return err
}

// CheckDialect returns an error if text has the syntax of another scheduler. The error names that scheduler.
// Expressions that mean the same in Leasehold, such as Quartz's "0 0 12 ? * FRI", are accepted. Two of the patterns in
// dialects match expressions that Parse accepts, so a stored schedule can have such an expression. The doctor check
// schedule-dialect has a copy of those two patterns.
func CheckDialect(text string) error {
	if len(text) > maxLength {
		return nil // Parse reports it
	}
	text = strings.Join(strings.Fields(text), " ")
	for _, d := range dialects {
		if d.pattern.MatchString(text) {
			return errors.New(d.problem)
		}
	}
	return nil
}

var dialects = []struct {
	pattern *regexp.Regexp
	problem string
}{
	{
		regexp.MustCompile(`^(cron|rate|at)\(`),
		`has Amazon EventBridge syntax. Write five fields, such as "0 12 * * MON-FRI", or an interval, such as "@every 5m"`,
	},
	{
		// EventBridge needs "?" as its third or fifth field, which here are the hour and the month.
		regexp.MustCompile(`^(\S+ \S+ \? \S+ \S+|(\S+ ){4}\?) \S+$`),
		`has Amazon EventBridge syntax, whose sixth field is the year. Here, six fields start with the second. ` +
			`Remove the year, and write weekdays as names, such as "0 12 * * MON-FRI"`,
	},
	{
		regexp.MustCompile(`^(\S+ ){3}\? \S+ (\S*[,-])?[0-9]\S*$`),
		`has Quartz syntax, in which weekday 1 is Sunday. Here, 1 is Monday. Write weekdays as names, such as FRI, FRI#3 or FRI#L`,
	},
	{
		regexp.MustCompile(`^([^@]\S* (\S+ ){5}[*0-9]\S*|(\S+ ){5}[0-9]{4}\S*)$`),
		`has a year field, as in Quartz or Amazon EventBridge. Remove the year, and write weekdays as names`,
	},
	{
		regexp.MustCompile(`(?i) (\S*,)?([0-7]|SUN|MON|TUE|WED|THU|FRI|SAT)?L$`),
		`has Quartz syntax: a weekday with L. Write the last Friday of the month as FRI#L, and Saturday as SAT`,
	},
	{
		regexp.MustCompile(`(?i)[ ,]([0-9]+|L)W[ ,]`),
		`has Quartz syntax: W for the nearest working day, which is not supported`,
	},
	{
		regexp.MustCompile(`(^|[ ,])H([ ,/(]|$)`),
		`has Jenkins syntax: H for a hashed value. Write a number instead`,
	},
	{
		regexp.MustCompile(`^(\S+ )?(\S+-\S+-\S+ )?[0-9*]\S*:[0-9*]\S*( \S+)?$`),
		`has systemd calendar syntax. Write five fields, such as "30 2 * * *"`,
	},
}

// fieldRanges holds the first value and the number of values of each of the six fields.
var fieldRanges = [6]struct{ first, size int }{{0, 60}, {0, 60}, {0, 24}, {1, 31}, {1, 12}, {0, 8}}

// reduceSteps replaces a range whose step reaches only its first value, such as */24 in the hours,
// by that value. Such a range is valid in cron, but the library refuses it.
func reduceSteps(text string) (string, error) {
	fields := strings.Fields(text)
	if len(fields) != 5 && len(fields) != 6 {
		return text, nil
	}
	for i, field := range fields {
		place := i + len(fieldRanges) - len(fields)
		accepts := func(item string) bool {
			probe := []string{"*", "*", "*", "*", "*", "*"}
			probe[place] = item
			_, err := parseFields(strings.Join(probe, " "))
			return err == nil
		}
		items := strings.Split(field, ",")
		for j, item := range items {
			values, stepText, _ := strings.Cut(item, "/")
			step, err := strconv.Atoi(stepText)
			if err != nil || step < 2 || accepts(item) || !accepts(values+"/1") {
				continue
			}
			// Cron would run */90 every hour, which is not what its author meant.
			if step > fieldRanges[place].size {
				return "", errors.New("has a step that is larger than its field, in " + strconv.Quote(item) + `. Write an interval, such as "@every 90m"`)
			}
			items[j], _, _ = strings.Cut(values, "-")
			if items[j] == "*" || items[j] == "?" {
				items[j] = strconv.Itoa(fieldRanges[place].first)
			}
		}
		fields[i] = strings.Join(items, ",")
	}
	return strings.Join(fields, " "), nil
}
