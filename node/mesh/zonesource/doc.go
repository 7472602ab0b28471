// Package zonesource decides in which zone a node starts. The zone comes from --zone, else from
// the source that --zone-from names, else from the file in which an earlier run saved the zone
// that it had inferred from round-trip times. If none of these gives one, the node starts without
// a zone and infers it later (package topology).
package zonesource
