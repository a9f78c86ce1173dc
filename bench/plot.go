package main

import (
	"fmt"
	"image/color"
	"math"
	"os"
	"path/filepath"
	"time"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg"
)

var (
	blue = color.RGBA{R: 0x2b, G: 0x6c, B: 0xb0, A: 0xff}
	red  = color.RGBA{R: 0xc5, G: 0x30, B: 0x30, A: 0xff}
	grey = color.RGBA{R: 0x71, G: 0x80, B: 0x96, A: 0xff}
)

// drawing is a plot that an experiment has asked for.
type drawing struct {
	file string // without folder
	plot *plot.Plot
}

// draw saves a plot to write at the end of the run. Without -plots it does nothing.
func (b *bench) draw(file string, p *plot.Plot) {
	if b.opts.plots != "" {
		b.drawings = append(b.drawings, drawing{file, p})
	}
}

// writePlots writes the saved plots and the goal plot, and returns their files.
func (b *bench) writePlots(all []result) (files []string, err error) {
	if b.opts.plots == "" {
		return nil, nil
	}
	if err := os.MkdirAll(b.opts.plots, 0o755); err != nil {
		return nil, err
	}
	ratios, n, err := goalPlot(all)
	if err != nil {
		return nil, err
	}
	if n > 0 {
		file := filepath.Join(b.opts.plots, "goals.svg")
		if err := ratios.Save(760, vg.Length(n)*14+80, file); err != nil {
			return nil, fmt.Errorf("write plot: %w", err)
		}
		files = append(files, file)
	}
	for _, d := range b.drawings {
		file := filepath.Join(b.opts.plots, d.file)
		if err := d.plot.Save(640, 320, file); err != nil {
			return files, fmt.Errorf("write plot %s: %w", d.file, err)
		}
		files = append(files, file)
	}
	return files, nil
}

// goalPlot shows each figure's margin to its goal on a logarithmic scale. Values above one meet the
// goal.
func goalPlot(all []result) (*plot.Plot, int, error) {
	p := plot.New()
	p.Title.Text = "distance from the goal (1 is just met; right is better)"
	p.X.Scale, p.X.Tick.Marker = plot.LogScale{}, plot.LogTicks{Prec: -1}
	var (
		names []string
		good  plotter.XYs
		bad   plotter.XYs
	)
	for i := len(all) - 1; i >= 0; i-- {
		r := all[i]
		margin, ok := goalMargin(r)
		if !ok {
			continue
		}
		at := plotter.XY{X: margin, Y: float64(len(names))}
		names = append(names, r.Name)
		if margin >= 1 {
			good = append(good, at)
		} else {
			bad = append(bad, at)
		}
	}
	if len(names) == 0 {
		return p, 0, nil
	}
	for _, group := range []struct {
		points plotter.XYs
		color  color.Color
	}{{good, blue}, {bad, red}} {
		if len(group.points) == 0 {
			continue
		}
		dots, err := plotter.NewScatter(group.points)
		if err != nil {
			return nil, 0, err
		}
		dots.Color, dots.Radius = group.color, vg.Points(4)
		p.Add(dots)
	}
	line, err := plotter.NewLine(plotter.XYs{{X: 1, Y: -1}, {X: 1, Y: float64(len(names))}})
	if err != nil {
		return nil, 0, err
	}
	line.Color = grey
	p.Add(line)
	p.NominalY(names...)
	p.X.Min, p.X.Max = min(p.X.Min, 0.5), max(p.X.Max, 2)
	return p, len(names), nil
}

// goalMargin is how many times better than its goal a figure is.
func goalMargin(r result) (float64, bool) {
	for _, e := range experiments() {
		for _, f := range e.Figures {
			if f.Name != r.Name || f.Goal.of == "" {
				continue
			}
			x := r.Value
			if f.Goal.of == "ratio" {
				x = r.Ratio
			}
			if x == nil || *x <= 0 || f.Goal.limit <= 0 {
				return 0, false
			}
			if f.Goal.op == ">=" {
				return *x / f.Goal.limit, true
			}
			return f.Goal.limit / *x, true
		}
	}
	return 0, false
}

// distribution plots the cumulative distribution of call latencies, with one line for each sample.
func distribution(title string, samples map[string]sample, order []string) (*plot.Plot, error) {
	p := plot.New()
	p.Title.Text, p.X.Label.Text, p.Y.Label.Text = title, "milliseconds", "share of calls"
	p.X.Scale, p.X.Tick.Marker = plot.LogScale{}, plot.LogTicks{Prec: -1}
	p.Y.Min, p.Y.Max = 0, 1
	p.Legend.Top, p.Legend.Left = true, true
	colors := []color.Color{blue, red, grey, color.RGBA{R: 0x2f, G: 0x85, B: 0x5a, A: 0xff}}
	for i, name := range order {
		s := samples[name]
		if len(s.Calls) == 0 {
			continue
		}
		var points plotter.XYs
		for step := range 200 {
			q := float64(step+1) / 200
			points = append(points, plotter.XY{X: math.Max(ms(s.quantile(q)), 0.001), Y: q})
		}
		line, err := plotter.NewLine(points)
		if err != nil {
			return nil, fmt.Errorf("draw %s: %w", name, err)
		}
		line.Color = colors[i%len(colors)]
		p.Add(line)
		p.Legend.Add(name, line)
	}
	return p, nil
}

// histogram counts calls in buckets whose bounds double, from 62.5 us to 4 s;
// the keys are the upper bounds.
func histogram(calls []time.Duration) map[string]int {
	out := map[string]int{}
	for _, c := range calls {
		bound := 62500 * time.Nanosecond
		for c > bound && bound < 4*time.Second {
			bound *= 2
		}
		out["le_"+bound.String()]++
	}
	return out
}
