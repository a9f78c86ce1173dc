// Package cron computes the ticks of a cron expression in a time zone. It reads no clock.
//
// A library parses the expression and matches it against wall-clock times. This package converts those times to
// instants itself, because the library would fire a daily schedule twice when clocks go back.
package cron

import (
	"errors"
	"fmt"
	"sort"
	"strings"
	"time"
	_ "time/tzdata" // the container images have no zoneinfo

	gocron "github.com/netresearch/go-cron"

	"github.com/leasehold/leasehold/pkg/protocol"
)

const (
	maxLength = 200
	// searchYears covers the rarest date: a fifth Monday in February can be 40 years away.
	searchYears = 41
	allHours    = 1<<24 - 1
	syntax      = gocron.SecondOptional | gocron.Minute | gocron.Hour | gocron.Dom | gocron.Month | gocron.Dow |
		gocron.Descriptor | gocron.DowOrDom | gocron.DomL | gocron.DowNth | gocron.DowLast
)

// Expression is a parsed expression with its time zone. Its ticks are whole seconds.
type Expression struct {
	every  int64                // seconds between ticks, if fields is nil
	fields *gocron.SpecSchedule // matches wall-clock times that are written as UTC
	zone   *time.Location
}

// Parse reads an expression and an IANA zone name. It refuses an expression that never fires.
// It accepts every expression that a release has stored; [Check] is stricter.
// The error is a *protocol.FieldError for "cron" or "time_zone".
func Parse(text, zone string) (Expression, error) {
	e, err := parse(strings.Join(strings.Fields(text), " "))
	if err != nil {
		return e, &protocol.FieldError{Field: "cron", Err: err}
	}
	// The local zone can differ between processes.
	if e.zone, err = time.LoadLocation(zone); err != nil || zone == "Local" || zone == "localtime" {
		return e, &protocol.FieldError{Field: "time_zone", Err: fmt.Errorf("must be a name such as Europe/Berlin, not %.60q", zone)}
	}
	return e, nil
}

func parse(text string) (Expression, error) {
	switch {
	case text == "":
		return Expression{}, errors.New("must be given")
	case len(text) > maxLength:
		return Expression{}, fmt.Errorf("has %d bytes; the limit is %d", len(text), maxLength)
	case strings.Contains(text, "TZ="):
		return Expression{}, errors.New("must not contain a time zone; set the schedule's time zone instead")
	}
	// The library would round the interval and count it from the previous call.
	if interval, ok := strings.CutPrefix(text, "@every "); ok {
		d, err := protocol.ParseDuration(interval)
		if err != nil || d <= 0 || d%time.Second != 0 {
			return Expression{}, fmt.Errorf("needs an interval in whole seconds, such as 2s or 1h30m, not %q", interval)
		}
		return Expression{every: int64(d / time.Second)}, nil
	}
	reduced, err := reduceSteps(text)
	if err != nil {
		return Expression{}, err
	}
	parsed, err := parseFields(reduced)
	if err != nil {
		return Expression{}, fmt.Errorf("is not a cron expression such as \"30 2 * * *\": %w", err)
	}
	fields, ok := parsed.(*gocron.SpecSchedule)
	if !ok || fields.Second == 0 || fields.Minute == 0 || fields.Hour == 0 || fields.Next(time.Unix(0, 0)).IsZero() {
		return Expression{}, fmt.Errorf("%q never fires", text)
	}
	return Expression{fields: fields}, nil
}

func parseFields(text string) (gocron.Schedule, error) {
	return gocron.MustNewParser(syntax).WithMaxSearchYears(searchYears).Parse("TZ=UTC " + text)
}

// Next returns the first tick after t, in UTC.
//
// When clocks change, an expression that matches every hour fires in both occurrences of a repeated hour, and does not
// make up for a skipped hour. Any other expression fires only at the first occurrence of a repeated time. If its time
// is skipped, it fires at the moment of the change.
func (e Expression) Next(t time.Time) time.Time {
	if e.fields == nil {
		return time.Unix((t.Unix()/e.every+1)*e.every, 0).UTC()
	}
	fixedHours := e.fields.Hour&allHours != allHours
	// Each iteration searches one period in which the zone's offset is constant.
	for from := time.Unix(t.Unix()+1, 0).UTC(); ; {
		start, end := from.In(e.zone).ZoneBounds()
		if !end.IsZero() && !end.After(from) {
			end = end.Add(24 * time.Hour) // ZoneBounds ends a leap year one day early
		}
		offset := e.offset(from)
		wall := from.Add(offset)
		if fixedHours && !start.IsZero() {
			// Continue from the wall-clock time at which the previous period ended.
			if ended := start.Add(e.offset(start.Add(-time.Second))); from.Equal(start) || ended.After(wall) {
				wall = ended
			}
		}
		tick := e.fields.Next(wall.UTC().Add(-time.Second)).Add(-offset)
		switch {
		case tick.Before(from): // a skipped time
			return from
		case end.IsZero() || tick.Before(end):
			return tick
		}
		from = end.UTC()
	}
}

// Latest returns the last tick that is not after now. first is any such tick.
func (e Expression) Latest(first, now time.Time) time.Time {
	at := func(seconds int) time.Time { return first.Add(time.Duration(seconds) * time.Second) }
	return at(sort.Search(int(now.Sub(first)/time.Second), func(i int) bool { return e.Next(at(i)).After(now) }))
}

func (e Expression) offset(t time.Time) time.Duration {
	_, seconds := t.In(e.zone).Zone()
	return time.Duration(seconds) * time.Second
}
