package cli

import (
	"cmp"
	"slices"
	"strings"

	"github.com/clipperhouse/displaywidth"
)

const columnGap = "  "

// formatTable aligns rows in columns that together fit width.
func formatTable(rows [][]string, width int) string {
	widths := columnWidths(rows, width)
	var out strings.Builder
	for _, row := range rows {
		for i, cell := range row {
			cell = truncate(widths[i], cell)
			if i < len(row)-1 {
				cell = padRight(widths[i], cell) + columnGap
			}
			out.WriteString(cell)
		}
		out.WriteByte('\n')
	}
	return out.String()
}

// columnWidths shortens the widest columns to an equal share. It never shortens the first, which users copy.
func columnWidths(rows [][]string, width int) []int {
	var widths, columns []int
	for _, row := range rows {
		for i, cell := range row {
			if i == len(widths) {
				widths, columns = append(widths, 0), append(columns, i)
			}
			widths[i] = max(widths[i], displayWidth(cell))
		}
	}
	if len(widths) == 0 {
		return nil
	}
	others := columns[1:]
	slices.SortStableFunc(others, func(a, b int) int { return cmp.Compare(widths[a], widths[b]) })
	left := max(0, width-widths[0]-len(others)*len(columnGap))
	for done, i := range others {
		widths[i] = min(widths[i], left/(len(others)-done))
		left -= widths[i]
	}
	return widths
}

// displayWidth counts the terminal cells of s. Colour codes take none.
func displayWidth(s string) int { return displaywidth.Options{ControlSequences: true}.String(s) }

func truncate(width int, s string) string {
	tail := "..."
	if width <= len(tail)+1 {
		tail = ""
	}
	return displaywidth.Options{ControlSequences: true}.TruncateString(s, width, tail)
}

func padRight(width int, s string) string {
	return s + strings.Repeat(" ", max(0, width-displayWidth(s)))
}
