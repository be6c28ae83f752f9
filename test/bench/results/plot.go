package results

import (
	"fmt"
	"html"
	"strings"
)

// panel is a bar chart with one bar per system. Its axis is linear and starts at zero.
type panel struct {
	title string
	bars  []bar
}

type bar struct {
	cell  *Cell
	value float64
	note  string
}

// Plots returns SVG images by file name. It omits a plot if the run lacks its rows.
func (f *File) Plots() map[string]string {
	median := func(of figure) func(*Row, *Cell) (float64, string) {
		return func(_ *Row, c *Cell) (float64, string) { return c.figures(of).Median(), "" }
	}
	megabytes := func(of figure) func(*Row, *Cell) (float64, string) {
		return func(r *Row, c *Cell) (float64, string) { return c.figures(r.megabytes(of)).Median(), "" }
	}
	latency := func(_ *Row, c *Cell) (float64, string) {
		if c.behind() {
			return 0, "falls behind: stores " + number(c.figures(rate).Median()) + " records/s"
		}
		return c.figures(p99).Median(), ""
	}
	sustained := func(_ *Row, c *Cell) (float64, string) {
		if c.Sustained == 0 {
			return 0, "no rate was sustained"
		}
		return c.Sustained, ""
	}
	plots := map[string]string{}
	add := func(name, title string, panels ...panel) {
		if image := draw(title, panels); image != "" {
			plots[name] = image
		}
	}
	add("card.svg", "SD card model: 1,000 records/s of 100 bytes over 64 partitions",
		f.panel("card-1000x64", "Device bytes per payload byte (lower is better)", median(wear)),
		f.panel("card-1000x64", "p99 latency in ms (lower is better)", latency))
	add("sustained.svg", "SD card model: durable records of 100 bytes over 64 partitions",
		f.panel("sustained", "Highest sustained records/s with p99 within 500 ms (higher is better)", sustained),
		f.panel("batched", "Records/s in large batches, without a latency bound (higher is better)", median(rate)))
	add("bulk.svg", "Fast disk: records of 1 KiB over 64 partitions, one node",
		f.panel("bulk-64", "Produce, MB/s (higher is better)", megabytes(rate)),
		f.panel("bulk-64", "Consume, MB/s (higher is better)", megabytes(consumeRate)))
	return plots
}

func (f *File) panel(row, title string, value func(*Row, *Cell) (float64, string)) panel {
	p := panel{title: title}
	if r := f.Row(row); r != nil {
		for _, c := range r.Cells {
			if c.measured() {
				v, note := value(r, c)
				p.bars = append(p.bars, bar{c, v, note})
			}
		}
	}
	return p
}

// The layout, in pixels.
const (
	plotWidth, margin = 760, 20
	barLeft, barWidth = 250, 420
	lineHeight        = 24
)

// plotStyle gives the image its own background, so it is readable on any page. Viewers that support
// prefers-color-scheme also get a dark variant.
const plotStyle = `<style>
text{font:14px sans-serif;fill:#1f2328}.title{font-size:16px;font-weight:bold}.heading{font-weight:bold}
.page{fill:#fff;stroke:#d0d7de}.cairn{fill:#1f6feb;stroke:#1f6feb}.peer{fill:#848d97;stroke:#848d97}
.unflushed{fill-opacity:0;stroke-width:1.5}
@media (prefers-color-scheme:dark){text{fill:#e6edf3}.page{fill:#0d1117;stroke:#30363d}}
</style>`

// draw stacks the panels that have bars. It returns "" if there are none.
func draw(title string, panels []panel) string {
	var b strings.Builder
	y, drawn := margin+12, false
	text := func(x float64, attributes, content string) {
		fmt.Fprintf(&b, "<text x=\"%.0f\" y=\"%d\"%s>%s</text>\n", x, y, attributes, html.EscapeString(content))
	}
	rectangle := func(x, width float64, class string) {
		fmt.Fprintf(&b, "<rect x=\"%.0f\" y=\"%d\" width=\"%.1f\" height=\"15\" class=%q/>\n", x, y-13, width, class)
	}
	text(margin, ` class="title"`, title)
	for _, p := range panels {
		if len(p.bars) == 0 {
			continue
		}
		y, drawn = y+lineHeight*3/2, true
		text(margin, ` class="heading"`, p.title)
		var longest float64
		for _, bar := range p.bars {
			longest = max(longest, bar.value)
		}
		for _, bar := range p.bars {
			y += lineHeight
			text(barLeft-10, ` text-anchor="end"`, bar.cell.System)
			if bar.value == 0 {
				text(barLeft, "", bar.note)
				continue
			}
			width := bar.value / longest * barWidth
			rectangle(barLeft, width, bar.class())
			text(barLeft+width+8, "", number(bar.value))
		}
	}
	if !drawn {
		return ""
	}
	y += lineHeight * 3 / 2
	rectangle(margin, 15, "peer")
	text(margin+22, "", "flushed before the acknowledgement")
	rectangle(plotWidth/2-30, 15, "peer unflushed")
	text(plotWidth/2-8, "", "not flushed: a power cut can lose records")
	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" width="%[1]d" height="%[2]d" viewBox="0 0 %[1]d %[2]d" role="img">
<title>%[3]s</title>
%[4]s
<rect x="0.5" y="0.5" width="%[5]d" height="%[6]d" rx="6" class="page"/>
%[7]s</svg>
`, plotWidth, y+margin, html.EscapeString(title), plotStyle, plotWidth-1, y+margin-1, b.String())
}

func (b bar) class() string {
	class := "peer"
	if strings.HasPrefix(b.cell.System, Cairn) {
		class = "cairn"
	}
	if !b.cell.Durable {
		class += " unflushed"
	}
	return class
}
