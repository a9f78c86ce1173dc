package main

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/plotutil"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
	"gonum.org/v1/plot/vg/vgsvg"
)

// writeHourReport writes hour.svg and hour.md into dir.
func writeHourReport(dir string, samples []hourSample) error {
	svg, err := hourPlot(samples)
	return firstOf(err, os.MkdirAll(dir, 0o755), os.WriteFile(filepath.Join(dir, "hour.svg"), svg, 0o644),
		os.WriteFile(filepath.Join(dir, "hour.md"), []byte(hourTable(samples)), 0o644))
}

// hourPlot returns an SVG image with three plots, one above the other.
func hourPlot(samples []hourSample) ([]byte, error) {
	var plots [][]*plot.Plot
	add := func(title string, lines map[string]func(hourSample) float64) error {
		p := plot.New()
		p.Title.Text, p.X.Label.Text, p.Y.Min = title, "Minute", 0
		p.Legend.Left, p.Legend.Top = true, true
		plots = append(plots, []*plot.Plot{p})
		for i, name := range slices.Sorted(maps.Keys(lines)) {
			points := make(plotter.XYs, len(samples))
			for minute, s := range samples {
				points[minute] = plotter.XY{X: float64(minute + 1), Y: lines[name](s)}
			}
			line, err := plotter.NewLine(points)
			if err != nil {
				return err
			}
			line.Color = plotutil.DarkColors[i]
			p.Add(line)
			p.Legend.Add(name, line)
		}
		p.X.Min, p.X.Max = -16, hourMinutes+2 // room for the legend and the last label
		p.X.Tick.Marker = plot.ConstantTicks{{Value: 0, Label: "0"}, {Value: 20, Label: "20"}, {Value: 40, Label: "40"}, {Value: 60, Label: "60"}}
		return nil
	}
	memory := map[string]func(hourSample) float64{}
	for name := range samples[0].memory {
		memory[name] = func(s hourSample) float64 { return s.memory[name] }
	}
	err := firstOf(
		add("Time of a task (ms)", map[string]func(hourSample) float64{"median": hourSample.median, "p99": hourSample.slowest}),
		add("Tables and indexes (MB)", map[string]func(hourSample) float64{"all": hourSample.totalSize}),
		add("Resident memory (MiB)", memory))
	image := vgsvg.New(18*vg.Centimeter, 16*vg.Centimeter)
	for i, row := range plot.Align(plots, draw.Tiles{Rows: len(plots), Cols: 1}, draw.New(image)) {
		plots[i][0].Draw(row[0])
	}
	var out bytes.Buffer
	_, writeErr := image.WriteTo(&out)
	return out.Bytes(), firstOf(err, writeErr)
}

// hourTable returns a Markdown table of every tenth minute.
func hourTable(samples []hourSample) string {
	var out strings.Builder
	row := func(title string, of func(hourSample) float64) {
		fmt.Fprintf(&out, "| %s |", title)
		for minute := 10; minute <= len(samples); minute += 10 {
			fmt.Fprintf(&out, " %s |", number(new(of(samples[minute-1]))))
		}
		out.WriteString("\n")
	}
	out.WriteString("| Minute | 10 | 20 | 30 | 40 | 50 | 60 |\n|---|---|---|---|---|---|---|\n")
	row("Median time of a task (ms)", hourSample.median)
	row("99th percentile (ms)", hourSample.slowest)
	row("PostgreSQL's CPU (cores)", func(s hourSample) float64 { return s.cores })
	row("Tables and indexes (MB)", hourSample.totalSize)
	last := samples[len(samples)-1]
	for _, name := range slices.Sorted(maps.Keys(last.memory)) {
		row("Memory of the "+name+" (MiB)", func(s hourSample) float64 { return s.memory[name] })
	}
	for _, name := range slices.SortedFunc(maps.Keys(last.sizes), func(a, b string) int { return cmp.Compare(last.sizes[b], last.sizes[a]) }) {
		if last.sizes[name] >= mb {
			row("`"+name+"` (MB)", func(s hourSample) float64 { return s.sizes[name] / mb })
		}
	}
	return out.String()
}
