package zonesource

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	logging "github.com/ipfs/go-log/v2"

	"github.com/meshd-project/meshd/dht/gossip"
	"github.com/meshd-project/meshd/internal/fileperm"
	"github.com/meshd-project/meshd/node/mesh/topology"
)

var log = logging.Logger("meshd/zonesource")

// Values of Zone.Source for a zone that does not come from --zone-from.
const (
	Flag     = "flag"
	Inferred = "inferred" // from round-trip times, in this run or an earlier one
	None     = "none"     // not known yet
)

// Zone is the zone that a node is in, and where it comes from.
type Zone struct {
	Name    string // topology.Undecided while the source is None
	Source  string // Flag, file, aws, aws-id, gcp, azure, kubernetes, Inferred or None
	Problem string // why --zone-from gave no zone, "" if it did or was not used
}

// Find returns the zone to start in: flag if it is not empty, else what the source from names,
// else what an earlier run saved in file. A source that does not answer is logged and noted in the
// result, but does not keep the node from starting.
func Find(ctx context.Context, flag, from, file string) Zone {
	if flag != "" {
		return Zone{Name: flag, Source: Flag}
	}
	z := Zone{Name: topology.Undecided, Source: None}
	if from != "" {
		name, err := Ask(ctx, from)
		if err == nil {
			source, _, _ := strings.Cut(from, ":")
			return Zone{Name: name, Source: source}
		}
		z.Problem = fmt.Sprintf("--zone-from %s: %v", from, err)
		log.Warnw("zone source failed, inferring the zone from RTT", "err", err)
	}
	switch name, err := readSaved(file); {
	case err == nil:
		z.Name, z.Source = name, Inferred
	case !errors.Is(err, fs.ErrNotExist):
		log.Warnw("cannot read the zone saved by an earlier run", "err", err)
	}
	return z
}

// readSaved reads the zone name that an earlier run saved.
func readSaved(path string) (string, error) {
	text, err := fileperm.ReadText(path, maxZoneText)
	if err != nil {
		return "", err
	}
	name := strings.TrimSpace(string(text))
	if !gossip.ValidZone(name) || name == topology.Undecided {
		return "", fmt.Errorf("%s: %.80q is not a zone name (remove the file to infer the zone again)", path, name)
	}
	return name, nil
}

// IsInferred reports whether the operator did not give the node its zone, so that the node may
// change it.
func (z Zone) IsInferred() bool { return z.Source == Inferred || z.Source == None }

// Warning returns a warning if round-trip times contradict a zone that the operator gave. It returns
// "" if they do not, and for an inferred zone, which the node corrects by itself.
func (z Zone) Warning(zones []topology.Zone) string {
	mine, other, suspect := topology.CheckZone(z.Name, zones)
	if z.IsInferred() || !suspect {
		return ""
	}
	return fmt.Sprintf("this node is configured to be in zone %s, but the nodes there are %v away (median of %d) and those in %s %v (median of %d): "+
		"one of the two zone labels is wrong",
		mine.Name, mine.Median.Round(100*time.Microsecond), mine.Measured,
		other.Name, other.Median.Round(10*time.Microsecond), other.Measured)
}
