package plan

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Marks of the values in a scenario file.
const (
	measured = "measured"
	atLeast  = "measured: at least this"
	assumed  = "assumed"
)

// What a plan assumes about a pull of which the mesh knows too little.
const (
	assumedImage  = 500e6 // bytes
	assumedLayers = 4
)

// scenarioFile is a scenario file while it is written.
type scenarioFile struct{ bytes.Buffer }

// put writes a line, with a mark unless that is "".
func (f *scenarioFile) put(mark, format string, args ...any) {
	line := fmt.Sprintf(format, args...)
	if mark != "" {
		line = fmt.Sprintf("%-52s # %s", line, mark)
	}
	f.WriteString(line + "\n")
}

func (f *scenarioFile) putRate(field string, r rate) {
	f.put(r.source, "%s: %sMbit/s", field, strconv.FormatFloat(max(r.perSecond*8/1e6, 0.01), 'f', 2, 64))
}

func (f *scenarioFile) putRTT(format string, rtt, otherwise time.Duration) {
	mark := measured
	if rtt <= 0 {
		rtt, mark = otherwise, assumed
	}
	f.put(mark, "%s%sms", format, strconv.FormatFloat(float64(rtt)/1e6, 'f', -1, 64))
}

// zoneName returns the name of a zone as a YAML string. Go's escapes are YAML's too.
func zoneName(name string) string { return strconv.Quote(cmp.Or(name, "(no zone)")) }

// file returns the survey as a scenario file.
func (s *survey) file() []byte {
	f := &scenarioFile{}
	f.put("", "# A mesh as meshd sim plan found it. Rates are the highest of the last hour, so links may")
	f.put("", "# carry more: put in what you know.")
	f.put("", "name: mesh")
	s.writeZones(f)
	s.writePairs(f)
	f.put("", "origin:")
	f.put(assumed+": it has read most from registries", "  zone: %s", zoneName(s.home()))
	f.putRate("  egress", s.egress())
	f.putRTT("  rtt: ", 0, 20*time.Millisecond)
	s.writeRollout(f)
	return f.Bytes()
}

func (s *survey) writeZones(f *scenarioFile) {
	f.put("", "zones:")
	for _, z := range s.Zones {
		hosts := z.Hosts - z.Seeds
		f.put("", "  - name: %s", zoneName(z.Name))
		f.put(measured, "    hosts: %d", hosts)
		f.put(measured, "    seeds: %d", z.Seeds)
		if n := s.unreachable(z.Name); n > 0 && hosts > 0 {
			f.put(measured, "    unreachable: %.1f%%", 100*min(float64(n)/float64(hosts), 1))
		}
		f.putRTT("    rtt: ", s.rtt(z.Name, z.Name), 500*time.Microsecond)
		up, down := s.link(z.Name)
		for _, kind := range []string{"host", "seed_host"} {
			f.put("", "    %s:", kind)
			f.putRate("      up", up)
			f.putRate("      down", down)
			up.source, down.source = assumed+": as the hosts", assumed+": as the hosts"
		}
		in := s.line(z.Name)
		out := rate{in.perSecond, assumed + ": as the other direction"}
		if z.Name == s.home() {
			in, out = out, in
		}
		f.putRate("    in", in)
		f.putRate("    out", out)
	}
}

func (s *survey) writePairs(f *scenarioFile) {
	if len(s.Zones) > 1 {
		f.put("", "wan:\n  pairs:")
	}
	for i, a := range s.Zones {
		for _, b := range s.Zones[i+1:] {
			f.put("", "    - a: %s\n      b: %s", zoneName(a.Name), zoneName(b.Name))
			f.putRTT("      rtt: ", s.rtt(a.Name, b.Name), 30*time.Millisecond)
		}
	}
}

// layers returns the name and the layers of the image that is rolled out, and their mark.
func (s *survey) layers() (name string, layers []layer, mark string) {
	name, size, n, mark := "an image", int64(assumedImage), assumedLayers, assumed
	switch {
	case s.Image != nil && len(s.Image.Layers) > 0:
		return s.Image.Name, s.Image.Layers, measured
	case s.Image != nil:
		name, size, n, mark = s.Image.Name, s.Image.Bytes, max(s.Image.Blobs, 1), assumed+": equal parts of the image"
	case s.Day.Pulls > 0 && s.Day.Pulled > 0:
		name, size, mark = "the average pull", s.Day.Pulled/s.Day.Pulls, assumed+": equal parts of the measured size"
	}
	return name, slices.Repeat([]layer{{Size: size / int64(n)}}, n), mark
}

// pullingZones returns the zones of the rollout, the number of their hosts, and their mark.
func (s *survey) pullingZones() (names []string, hosts int, mark string) {
	for _, all := range []bool{s.Image != nil, true} {
		for _, z := range s.Zones {
			if z.Hosts > z.Seeds && (all || z.Day.Pulled > 0) {
				names, hosts = append(names, zoneName(z.Name)), hosts+z.Hosts-z.Seeds
			}
		}
		if all {
			break
		}
		if hosts > 0 {
			return names, hosts, measured + ": they pulled in the last day"
		}
	}
	return names, hosts, assumed
}

func (s *survey) writeRollout(f *scenarioFile) {
	name, layers, mark := s.layers()
	zones, hosts, zonesMark := s.pullingZones()
	var names []string
	var missing int64 // on each host
	f.put("", "layers:")
	for i, l := range layers {
		names = append(names, fmt.Sprintf("l%d", i+1))
		present := ""
		if s.after != nil && slices.Contains(s.after.Layers, l) {
			present = ", present_in: [" + strings.Join(zones, ", ") + "]"
		} else {
			missing += l.Size
		}
		f.put(mark, "  - {name: %s, size: %dB%s}", names[i], max(l.Size, 1), present)
	}
	f.put("", "images:\n  - {name: %q, layers: [%s]}", name, strings.Join(names, ", "))
	f.put("", "rollouts:\n  - image: %q", name)
	f.put(zonesMark, "    zones: [%s]", strings.Join(zones, ", "))
	f.put(assumed+": all hosts pull at once", "    over: 0s")
	if s.Day.Pulled > 0 && missing > 0 {
		times := float64(s.Day.Pulled) / float64(missing) / float64(hosts)
		f.put(measured+": as many bytes as in the last day", "    times: %.3f", max(times, 0.001))
	} else {
		f.put(assumed, "    times: 1")
	}
}
