package cron_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/internal/cron"
	"github.com/leasehold/leasehold/pkg/protocol"
)

func parse(t *testing.T, text, zone string) (cron.Expression, *time.Location) {
	t.Helper()
	e, err := cron.Parse(text, zone)
	location, zoneErr := time.LoadLocation(zone)
	if err != nil || zoneErr != nil {
		t.Fatal(err, zoneErr)
	}
	return e, location
}

func TestNext(t *testing.T) {
	t.Parallel()
	const berlin = "Europe/Berlin"
	// times holds the start and the ticks that follow it.
	for name, tc := range map[string]struct{ text, zone, times string }{
		"skipped time":        {"30 2 * * *", berlin, "2027-03-27T02:30:00+01:00 2027-03-28T03:00:00+02:00 2027-03-29T02:30:00+02:00"},
		"skipped times merge": {"0,30 2,3 * * *", berlin, "2027-03-28T01:59:59+01:00 2027-03-28T03:00:00+02:00 2027-03-28T03:30:00+02:00"},
		"repeated time":       {"30 2 * * *", berlin, "2027-10-30T02:30:00+02:00 2027-10-31T02:30:00+02:00 2027-11-01T02:30:00+01:00"},
		"inside the repeat":   {"30 2 * * *", berlin, "2027-10-31T02:10:00+01:00 2027-11-01T02:30:00+01:00"},
		"hourly in spring":    {"30 * * * *", berlin, "2027-03-28T01:30:00+01:00 2027-03-28T03:30:00+02:00"},
		"hourly in autumn":    {"@hourly", berlin, "2027-10-31T02:00:00+02:00 2027-10-31T02:00:00+01:00 2027-10-31T03:00:00+01:00"},
		"interval":            {" @every  2s", berlin, "2027-01-01T00:00:01.5Z 2027-01-01T00:00:02Z 2027-01-01T00:00:04Z"},
		"seconds":             {"*/20 * * * * *", "UTC", "2027-01-01T00:00:19.9Z 2027-01-01T00:00:20Z 2027-01-01T00:00:40Z"},
		"day or weekday":      {"0 0 5 * 7", "UTC", "2027-01-01T00:00:00Z 2027-01-03T00:00:00Z 2027-01-05T00:00:00Z"},
		"last day":            {"0 0 L * *", "UTC", "2027-02-01T00:00:00Z 2027-02-28T00:00:00Z"},
		"second Friday":       {"0 0 * * FRI#2", "UTC", "2027-01-01T00:00:00Z 2027-01-08T00:00:00Z"},
		"last Friday":         {"0 0 * * FRI#L", "UTC", "2027-01-01T00:00:00Z 2027-01-29T00:00:00Z"},
		"step of a day":       {"0 */24 * * *", "UTC", "2027-01-01T00:00:00Z 2027-01-02T00:00:00Z 2027-01-03T00:00:00Z"},
		"step of a range":     {"*/60 30/30 9-17/12,20 */31 */12 *", "UTC", "2027-01-01T00:00:00Z 2027-01-01T09:30:00Z 2027-01-01T20:30:00Z 2028-01-01T09:30:00Z"},
		"step across Sunday":  {"0 0 * * FRI-MON/2", "UTC", "2027-01-01T00:00:00Z 2027-01-03T00:00:00Z 2027-01-08T00:00:00Z"},
		"stored dialect":      {"0 12 * * ? *", "UTC", "2027-01-01T00:00:00Z 2027-01-01T00:12:00Z 2027-01-01T01:12:00Z"},
		"leap day":            {"0 0 29 2 *", berlin, "2096-03-01T00:00:00Z 2104-02-29T00:00:00+01:00"},
	} {
		e, _ := parse(t, tc.text, tc.zone)
		var previous time.Time
		for i, text := range strings.Fields(tc.times) {
			want, err := time.Parse(time.RFC3339, text)
			if err != nil || i > 0 && !e.Next(previous).Equal(want) {
				t.Errorf("%s: Next(%s) = %s, want %s (%v)", name, previous, e.Next(previous), text, err)
			}
			previous = want
		}
	}
}

func TestDailyExpressionFiresOnceOnEveryDay(t *testing.T) {
	t.Parallel()
	// These zones change by 30 minutes to 2 hours, and at different times of the night.
	for _, zone := range []string{"Europe/Berlin", "America/New_York", "America/Santiago", "America/Havana", "Australia/Lord_Howe", "Antarctica/Troll"} {
		for _, text := range []string{"@daily", "45 1 * * *", "0 2 * * *", "30 2 * * *", "30 23 * * *"} {
			e, location := parse(t, text, zone)
			tick := time.Date(2026, 12, 31, 23, 59, 59, 0, location)
			for day := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC); day.Year() < 2042; day = day.AddDate(0, 0, 1) {
				tick = e.Next(tick).In(location)
				if tick.Format(time.DateOnly) != day.Format(time.DateOnly) {
					t.Fatalf("%s in %s: the tick for %s is %s", text, zone, day, tick)
				}
			}
		}
	}
}

func TestParseRejectsInvalidInput(t *testing.T) {
	t.Parallel()
	check := func(text, zone, want string) {
		_, err := cron.Parse(text, zone)
		if field, ok := errors.AsType[*protocol.FieldError](err); !ok || field.Field != want {
			t.Errorf("Parse(%q, %q) = %v, want an error for %s", text, zone, err, want)
		}
	}
	for _, text := range []string{
		"", "daily", "* * * *", "61 * * * *", "*/0 * * * *", "*/90 * * * *", "0 24/24 * * *", ", * * * *", "0 0 30 2 *", "@manual", "@every", "@every 0s", "@every -1s",
		"@every 1500ms", "CRON_TZ=UTC @daily", "\x00 * * * *", strings.Repeat("1,", 100) + "1 * * * *",
	} {
		check(text, "UTC", "cron")
	}
	for _, zone := range []string{"Local", "Europe", "Mars/Olympus", "+02:00"} {
		check("@daily", zone, "time_zone")
	}
}

func TestCheckNamesOtherDialects(t *testing.T) {
	t.Parallel()
	for want, texts := range map[string][]string{
		"EventBridge": {"0 12 * * ? *", "0/15 * ? * * *", "0 9 ? * MON-FRI *", "15 10 ? * 6L 2030", "0 9 * * * 2030", "cron(0 12 * * ? *)", "rate(5 minutes)"},
		"Quartz":      {"0 15 10 ? * 6#3", "0 0 9 ? * 2-6", "0  0 9 ? * MON,4", "0 0 12 * * ? *", "0 15 10 ? * FRIL", "0 0 * * 5L", "0 0 12 15W * ?", "0 0 LW * *"},
		"Jenkins":     {"H * * * *", "H/15 * * * *", "0 H(0-7) * * *"},
		"systemd":     {"*-*-* 02:30:00", "Mon..Fri 09:00", "*:0/15"},
		"@every 90m":  {"*/90 * * * *", "0 */48 * * *"},
		"": {
			"0 0 12 * * ?", "0 15 10 ? * FRI#3", "0 0 9 ? * MON-FRI", "0 0 0 L * ?", "0 12 ? * 2", "0 15 10 * * 6#3", "0 0 * * 5#L",
			"0 0 1 JUL WED,THU", "0 */24 * * *", "@every 1h", "@hourly",
		},
	} {
		for _, text := range texts {
			if err := cron.Check(text); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
				t.Errorf("Check(%q) = %v, want %q", text, err, want)
			}
		}
	}
}

func FuzzLatestAgreesWithNext(f *testing.F) {
	f.Add("30 2 * * *", uint32(1806100000))
	f.Add("*/20 1-3 * * *", uint32(1824940000))
	f.Add("@every 1s", uint32(1))
	f.Add("0 0 * 2 MON#5", uint32(3700000000))
	f.Fuzz(func(t *testing.T, text string, start uint32) {
		e, err := cron.Parse(text, "Europe/Berlin")
		if err != nil {
			return
		}
		first := e.Next(time.Unix(int64(start), 0))
		for tick, i := first, 0; i < 5 && tick.Year() < 2150; i++ {
			next := e.Next(tick)
			if !next.After(tick) || !e.Latest(first, tick).Equal(tick) || next.Year() < 2150 && !e.Latest(first, next.Add(-1)).Equal(tick) {
				t.Fatalf("Latest and Next disagree between %s and %s", tick, next)
			}
			tick = next
		}
	})
}
