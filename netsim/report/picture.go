//go:build !lean

package report

import (
	"bytes"
	"fmt"
	"image/color"
	"os"
	"slices"
	"strings"

	"gonum.org/v1/plot/text"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
	"gonum.org/v1/plot/vg/vgimg"
	"gonum.org/v1/plot/vg/vgsvg"

	"github.com/meshd-project/meshd/internal/safetext"
)

// Widths in a picture. Its height is that of its bands.
const (
	pictureWidth = 9 * vg.Inch
	margin       = vg.Length(16)
	innerWidth   = pictureWidth - 2*margin
	columnGap    = vg.Length(20)
)

// picture is a stack of bands. Each has a strip of its own, so that no text covers a chart.
type picture []band

// band is a heading, a row of charts or a row of the legend.
type band struct {
	height vg.Length
	draw   func(draw.Canvas)
}

// newPicture returns a picture with a title, and with some paragraphs in smaller type below it.
func newPicture(title string, paragraphs ...string) picture {
	p := picture{textBand(title, sans(15, ink), innerWidth)}
	for _, s := range paragraphs {
		p = append(p, textBand(s, sans(10.5, grey), innerWidth))
	}
	return append(p, space(8))
}

func space(height vg.Length) band { return band{height, func(draw.Canvas) {}} }

// textBand returns a band with a text, in as many lines as it needs.
func textBand(s string, style text.Style, width vg.Length) band {
	lines, lineHeight := wrap(s, style, width), 1.35*style.Font.Size
	return band{vg.Length(len(lines)) * lineHeight, func(c draw.Canvas) {
		for i, line := range lines {
			c.FillText(style, vg.Point{X: c.Min.X, Y: c.Max.Y - vg.Length(i)*lineHeight}, line)
		}
	}}
}

// maxTextLines is the number of lines after which a text is cut off.
const maxTextLines = 4

// wrap breaks a text into lines that fit a width. It breaks after a space or hyphen where it can.
func wrap(s string, style text.Style, width vg.Length) []string {
	var lines []string
	line := ""
	for _, r := range safetext.Line(s) {
		if style.Width(line+string(r)+"…") > width {
			end := strings.LastIndexAny(line, " -") + 1
			if end == 0 {
				end = len(line)
			}
			lines = append(lines, strings.TrimSpace(line[:end]))
			line = line[end:]
		}
		if len(lines) == maxTextLines {
			lines[maxTextLines-1] += "…"
			return lines
		}
		line += string(r)
	}
	return append(lines, strings.TrimSpace(line))
}

// columnWidth returns the width of each of so many columns.
func columnWidth(columns int) vg.Length { return (innerWidth+columnGap)/vg.Length(columns) - columnGap }

// inColumns puts bands side by side, and returns a band for each row.
func inColumns(columns int, cells []band) []band {
	var rows []band
	width := columnWidth(columns)
	for row := range slices.Chunk(cells, columns) {
		var height vg.Length
		for _, cell := range row {
			height = max(height, cell.height)
		}
		rows = append(rows, band{height, func(c draw.Canvas) {
			for _, cell := range row {
				c.Max.X = c.Min.X + width
				cell.draw(c)
				c.Min.X = c.Max.X + columnGap
			}
		}})
	}
	return rows
}

// legendEntry says what a line of a chart stands for.
type legendEntry struct {
	name string
	line draw.LineStyle
}

// legend returns the rows of a legend, in as many columns as its longest name allows.
func legend(entries []legendEntry) []band {
	const sample, indent = 26, 32 // the length of the line, and where the name begins
	style := sans(10, ink)
	var widest vg.Length
	for _, e := range entries {
		widest = max(widest, indent+style.Width(e.name+"…"))
	}
	columns := max(int((innerWidth+columnGap)/(widest+columnGap)), 1)
	var cells []band
	for _, e := range entries {
		name := textBand(e.name, style, columnWidth(columns)-indent)
		cells = append(cells, band{name.height + 2, func(c draw.Canvas) {
			y := c.Max.Y - 0.7*style.Font.Size
			c.StrokeLine2(e.line, c.Min.X, y, c.Min.X+sample, y)
			name.draw(draw.Crop(c, indent, 0, 0, 0))
		}})
	}
	return inColumns(columns, cells)
}

func (p picture) height() vg.Length {
	height := 2 * margin
	for _, b := range p {
		height += b.height
	}
	return height
}

func (p picture) draw(c draw.Canvas) {
	c.SetColor(color.White)
	c.Fill(c.Path())
	c = draw.Crop(c, margin, -margin, margin, -margin)
	for _, b := range p {
		c.Min.Y = c.Max.Y - b.height
		b.draw(c)
		c.Max.Y = c.Min.Y
	}
}

// save writes the picture as SVG and as PNG. name is the path of the file without its ending.
func (p picture) save(name string) error {
	height := p.height()
	svg := vgsvg.NewWith(vgsvg.UseWH(pictureWidth, height), vgsvg.EmbedFonts(true)) // other fonts would be wider or narrower
	png := vgimg.PngCanvas{Canvas: vgimg.NewWith(vgimg.UseWH(pictureWidth, height), vgimg.UseDPI(110))}
	for ending, c := range map[string]vg.CanvasWriterTo{".svg": svg, ".png": png} {
		p.draw(draw.New(c))
		var b bytes.Buffer
		if _, err := c.WriteTo(&b); err != nil {
			return fmt.Errorf("plot %s: %w", name, err)
		}
		if err := os.WriteFile(name+ending, b.Bytes(), 0o644); err != nil {
			return fmt.Errorf("plot: %w", err)
		}
	}
	return nil
}
