package console

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
)

// Plots are SVG rendered on the server. They need no script, and each has a text description as its
// title.
const (
	lineWidth, lineHeight = 240, 48
	barsWidth, barsHeight = 600, 120
)

// axes holds the labels of a plot, evenly spaced: Y from top to bottom, X from left to right.
type axes struct{ X, Y []string }

// newAxes returns axes from zero to a round top at or above highest. Half of top is a whole number.
func newAxes(highest float64, layout string, times ...time.Time) (a axes, top float64) {
	unit := math.Pow(10, math.Floor(math.Log10(max(highest/2, 1))))
	top = 2 * unit * max(math.Ceil(highest/2/unit), 1)
	a.Y = []string{plain(top), plain(top / 2), "0"}
	for _, t := range times {
		a.X = append(a.X, t.UTC().Format(layout))
	}
	return a, top
}

// line is a small plot of one figure.
type line struct {
	axes

	Title      string
	Points     string // the line
	Area       string // the area below the line
	Width      int
	Height     int
	Empty      bool
	Min, Max   float64
	First, End time.Time
}

func plotLine(what string, list []sample, f func(sample) float64) line {
	l := line{Width: lineWidth, Height: lineHeight, Empty: len(list) < 2}
	if l.Empty {
		l.Title = what + ": not enough samples yet"
		return l
	}
	l.First, l.End = list[0].At, list[len(list)-1].At
	for i, s := range list {
		v := f(s)
		if i == 0 {
			l.Min, l.Max = v, v
		}
		l.Min, l.Max = min(l.Min, v), max(l.Max, v)
	}
	total := l.End.Sub(l.First).Seconds()
	if total <= 0 {
		total = 1
	}
	// Start the axis at zero, so that small changes look small.
	var top float64
	l.axes, top = newAxes(l.Max, time.TimeOnly, l.First, l.End)
	var points strings.Builder
	for _, s := range list {
		x := s.At.Sub(l.First).Seconds() / total * lineWidth
		y := lineHeight - f(s)/top*lineHeight
		fmt.Fprintf(&points, "%.1f,%.1f ", x, y)
	}
	l.Points = strings.TrimSpace(points.String())
	l.Area = fmt.Sprintf("0,%d %s %d,%d", lineHeight, l.Points, lineWidth, lineHeight)
	l.Title = fmt.Sprintf("%s, over the last %s: between %s and %s", what, span(l.End.Sub(l.First)), plain(l.Min), plain(l.Max))
	return l
}

func plain(v float64) string {
	return strings.TrimSuffix(strings.TrimSuffix(fmt.Sprintf("%.1f", v), "0"), ".")
}

// bars is a plot of 60 minutes.
type bars struct {
	axes

	Title         string
	Width, Height int
	Rects         []rect
	Top           string // the value of the highest bar
	Total         int64
}

type rect struct {
	X, Y, W, H string
	Class      string
}

// part is one colour of a bar.
type part struct {
	n     int64
	class string
}

func plotBars(title string, minutes []dbquery.Minute, parts func(dbquery.Minute) []part) bars {
	b := bars{Title: title, Width: barsWidth, Height: barsHeight}
	var top int64
	for _, m := range minutes {
		var sum int64
		for _, p := range parts(m) {
			sum += p.n
		}
		top, b.Total = max(top, sum), b.Total+sum
	}
	b.Top = number(top)
	if len(minutes) == 0 || top == 0 {
		return b
	}
	var scale float64
	b.axes, scale = newAxes(float64(top), "15:04", minutes[0].At, minutes[len(minutes)/2].At, minutes[len(minutes)-1].At.Add(time.Minute))
	slot := float64(barsWidth) / float64(len(minutes))
	for i, m := range minutes {
		y := float64(barsHeight)
		for _, p := range parts(m) {
			if p.n == 0 {
				continue
			}
			h := max(float64(p.n)/scale*barsHeight, 1.5)
			y -= h
			b.Rects = append(b.Rects, rect{
				X: fmt.Sprintf("%.1f", float64(i)*slot+1), Y: fmt.Sprintf("%.1f", y), W: fmt.Sprintf("%.1f", slot-2),
				H: fmt.Sprintf("%.1f", h), Class: p.class,
			})
		}
	}
	return b
}

func plotRuns(minutes []dbquery.Minute) bars {
	var ok, failed, cancelled, live int64
	for _, m := range minutes {
		ok, failed, cancelled, live = ok+m.Succeeded, failed+m.Failed, cancelled+m.Cancelled, live+m.Live
	}
	title := fmt.Sprintf("Runs created in each of the last 60 minutes: %d succeeded, %d failed, %d cancelled, %d live", ok, failed, cancelled, live)
	return plotBars(title, minutes, func(m dbquery.Minute) []part {
		return []part{{m.Succeeded, "ok"}, {m.Live, "busy"}, {m.Cancelled, "calm"}, {m.Failed, "bad"}}
	})
}

func plotTakeovers(minutes []dbquery.Minute) bars {
	b := plotBars("", minutes, func(m dbquery.Minute) []part { return []part{{m.Takeovers, "warn"}} })
	b.Title = fmt.Sprintf("Takeovers in each of the last 60 minutes: %d", b.Total)
	return b
}
