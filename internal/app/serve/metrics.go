package serve

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/leasehold/leasehold/internal/app/supervisor"
)

// scrapeTimeout keeps a frozen child from hiding the metrics of the others.
const scrapeTimeout = 2 * time.Second

// Scrape gathers the metrics of the child at an address. The label role keeps the children's series apart.
func Scrape(role, address string) prometheus.Gatherer {
	return prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		ctx, cancel := context.WithTimeout(context.Background(), scrapeTimeout)
		defer cancel()
		page, err := supervisor.Fetch(ctx, "http://"+address+"/metrics")
		if err != nil {
			return nil, fmt.Errorf("scrape the %s: %w", role, err)
		}
		parser := expfmt.NewTextParser(model.UTF8Validation)
		families, err := parser.TextToMetricFamilies(bytes.NewReader(page))
		for _, family := range families {
			for _, m := range family.GetMetric() {
				if !slices.ContainsFunc(m.GetLabel(), func(l *dto.LabelPair) bool { return l.GetName() == "role" }) {
					m.Label = append(m.Label, &dto.LabelPair{Name: new("role"), Value: &role})
				}
			}
		}
		return slices.Collect(maps.Values(families)), err
	})
}
