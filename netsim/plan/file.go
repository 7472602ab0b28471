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
	assumed  = "assumed"
)

// What a plan assumes about a pull of which the mesh knows too little.
const (
	assumedImage  = 500e6 // bytes
	assumedLayers = 4
)

// warningPrefix begins a line of a scenario file that says what the survey has missed.
const warningPrefix = "    # Warning: "

// Warnings returns sentences about what the survey that wrote a scenario file has missed.
func Warnings(file []byte) (out []string) {
	for line := range strings.Lines(string(file)) {
		if text, ok := strings.CutPrefix(line, warningPrefix); ok {
			out = append(out, strings.TrimSpace(text))
		}
	}
	return out
}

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

// mbits returns a rate as a scenario file has it.
func mbits(perSecond float64) string {
	if perSecond == 0 {
		return "0"
	}
	return strconv.FormatFloat(max(perSecond*8/1e6, 0.01), 'f', 2, 64) + "Mbit/s"
}

func (f *scenarioFile) putRate(field string, r rate) {
	mark := assumed
	if r.known {
		mark = measured + ": it was full"
	}
	f.put(mark, "%s: %s", field, mbits(r.perSecond))
}

// putGuess writes an entry of a mapping "assumed", unless the rate is known.
func (f *scenarioFile) putGuess(field string, r rate) {
	if !r.known {
		f.put("", "%s: {rate: %s, seen: %s}", field, mbits(r.perSecond), mbits(r.seen))
	}
}

func (f *scenarioFile) putLimits(field string, l limits) {
	if l != (limits{}) {
		f.put(measured, "%s: {download: %s, upload: %s, origin: %s}", field, mbits(l.Download), mbits(l.Upload), mbits(l.Origin))
	}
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
	s.setRoles()
	f := &scenarioFile{}
	f.put("", "# A mesh as meshd sim plan found it. Put in the values that you know. A value counts as")
	f.put("", "# a guess while it equals its entry under \"assumed\". To confirm it, delete that entry.")
	f.put("", "name: mesh")
	s.writeSettings(f)
	s.writeZones(f)
	s.writePairs(f)
	f.put("", "origin:")
	home, why := s.home()
	egress := s.egress()
	f.put(assumed+": "+why, "  zone: %s", zoneName(home))
	f.putRate("  egress", egress)
	f.putRTT("  rtt: ", 0, 20*time.Millisecond)
	f.put("", "  assumed:\n    zone: %s", zoneName(home))
	f.putGuess("    egress", egress)
	s.writeRollout(f)
	return f.Bytes()
}

// writeSettings writes the settings that change where bytes come from. A scenario has the same for
// all hosts, so it gets those of the majority. Hosts that did not answer do not count.
func (s *survey) writeSettings(f *scenarioFile) {
	var answered, keep, wait int
	for _, h := range s.Hosts {
		if h.Traffic.StepS > 0 {
			answered++
		}
		if h.Traffic.KeepInZone {
			keep++
		}
		if h.Traffic.WaitForPeers {
			wait++
		}
	}
	if keeps, waits := 2*keep > answered, 2*wait > answered; keeps || waits {
		f.put(measured, "swarm: {keep_in_zone: %t, wait_for_peers: %t}", keeps, waits)
	}
}

func (s *survey) writeZones(f *scenarioFile) {
	f.put("", "zones:")
	if note := s.seedsNote(); note != "" {
		f.put("", "%s%s", warningPrefix, note)
	}
	linksIn := s.linkInto()
	for _, z := range s.Zones {
		f.put("", "  - name: %s", zoneName(z.Name))
		mark := measured
		if slices.Contains(s.Incomplete, z.Name) {
			mark = assumed
			f.put("", "%sZone %s may have more hosts: its known nodes do not answer.", warningPrefix, zoneName(z.Name))
		}
		f.put(mark, "    hosts: %d", s.pullers(z))
		s.writeSeeds(f, z)
		if n, ordinary := s.unreachable(z.Name), z.Hosts-z.Seeds; n > 0 && ordinary > 0 {
			f.put(measured, "    unreachable: %.1f%%", 100*min(float64(n)/float64(ordinary), 1))
		}
		f.putRTT("    rtt: ", s.rtt(z.Name, z.Name), 500*time.Microsecond)
		link, in := s.link(z.Name), linksIn[z.Name]
		out := s.linkOut(z.Name, in)
		for _, kind := range []string{"host", "seed_host"} {
			f.put("", "    %s:", kind)
			f.putRate("      up", link)
			f.putRate("      down", link)
		}
		f.putRate("    in", in)
		f.putRate("    out", out)
		f.putLimits("    limits", s.hostLimits(z.Name))
		f.putLimits("    seed_limits", s.withRole(z.Name, pullingSeed, untriedSeed, separateSeed).limits())
		s.writeZoneLimit(f, z.Name)
		f.put("", "    assumed:")
		f.putGuess("      link", link)
		f.putGuess("      in", in)
		f.putGuess("      out", out)
	}
}

// writeZoneLimit writes the limit of a zone, if it has one.
func (s *survey) writeZoneLimit(f *scenarioFile, zone string) {
	limit := s.zoneLimit(zone)
	if limit == 0 {
		return
	}
	if home, _ := s.home(); home == zone {
		f.put("", "%sThe plan takes the registry to be in zone %s, and does not apply the zone's limit to it.", warningPrefix, zoneName(zone))
	}
	f.put(measured, "    zone_limit: %s", mbits(limit))
}

// writeSeeds writes how many seeds of a zone are among its hosts, and how many come in addition.
func (s *survey) writeSeeds(f *scenarioFile, z surveyedZone) {
	separate := len(s.withRole(z.Name, separateSeed))
	if among := z.Seeds - separate; among > 0 {
		mark := measured + ": their clients have pulled"
		if len(s.withRole(z.Name, untriedSeed)) > 0 {
			mark = assumed + ": their clients pull too"
		}
		f.put(mark, "    seeds_among_hosts: %d", among)
	}
	f.put(measured, "    seeds: %d", separate)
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
	name, size, n, mark := "an assumed image", int64(assumedImage), assumedLayers, assumed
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
			if n := s.pullers(z); n > 0 && (all || z.Day.Pulled > 0) {
				names, hosts = append(names, zoneName(z.Name)), hosts+n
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

// cached returns the field that says which nodes have layer i of the image, "" if none has.
func (s *survey) cached(i int) string {
	if s.Image == nil || len(s.Image.Layers) == 0 {
		return ""
	}
	var entries []string
	for _, z := range s.Zones {
		hosts, seeds := 0, false
		for _, h := range s.Hosts {
			switch {
			case h.Zone != z.Name || !h.has(i):
			case h.Seed:
				seeds = true
			default:
				hosts++
			}
		}
		if hosts > 0 || seeds {
			entries = append(entries, fmt.Sprintf("{zone: %s, hosts: %d, seeds: %t}", zoneName(z.Name), hosts, seeds))
		}
	}
	if entries == nil {
		return ""
	}
	return ", cached: [" + strings.Join(entries, ", ") + "]"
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
		f.put(mark, "  - {name: %s, size: %dB%s%s}", names[i], max(l.Size, 1), present, s.cached(i))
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
