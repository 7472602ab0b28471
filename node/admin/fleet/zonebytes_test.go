package fleet

import (
	"reflect"
	"testing"

	"github.com/meshd-project/meshd/node/admin/history"
)

func TestSumZoneBytes(t *testing.T) {
	type bytes = history.ZoneBytes
	host := func(zone string, counted history.ByZone) Host {
		return Host{Zone: zone, DayByZone: counted, MonthByZone: counted}
	}
	east := func(b bytes) Host { return host("east", history.ByZone{"east": b}) }
	for _, row := range []struct {
		name     string
		hosts    []Host
		unlisted []string
		want     []ZoneBytes // Month is the same as Day
	}{
		{
			name:  "a seed brings in what hosts serve",
			hosts: []Host{east(bytes{OtherZone: 60, Origin: 40}), east(bytes{Served: 200}), east(bytes{Served: 200})},
			want:  []ZoneBytes{{Zone: "east", Hosts: 3, Day: Saving{bytes{OtherZone: 60, Origin: 40, Served: 400}, 100, new(0.75)}}},
		},
		{
			name:  "nothing has happened",
			hosts: []Host{host("east", nil)},
			want:  []ZoneBytes{{Zone: "east", Hosts: 1}},
		},
		{
			name:  "only a seed",
			hosts: []Host{east(bytes{Origin: 100})},
			want:  []ZoneBytes{{Zone: "east", Hosts: 1, Day: Saving{bytes{Origin: 100}, 100, nil}}},
		},
		{
			name:  "more has entered than was served",
			hosts: []Host{east(bytes{Origin: 150, Served: 100})},
			want:  []ZoneBytes{{Zone: "east", Hosts: 1, Day: Saving{bytes{Origin: 150, Served: 100}, 150, new(-0.5)}}},
		},
		{
			name:  "a silent host hides the share of its zone only",
			hosts: []Host{east(bytes{Served: 100}), {Zone: "east", Silent: "does not answer"}, host("west", history.ByZone{"west": {Served: 100}})},
			want: []ZoneBytes{
				{Zone: "east", Hosts: 2, Incomplete: true, Day: Saving{bytes{Served: 100}, 0, nil}},
				{Zone: "west", Hosts: 1, Day: Saving{bytes{Served: 100}, 0, new(1.0)}},
			},
		},
		{
			name:     "the zone may have further hosts",
			hosts:    []Host{east(bytes{Served: 100})},
			unlisted: []string{"east"},
			want:     []ZoneBytes{{Zone: "east", Hosts: 1, Incomplete: true, Day: Saving{bytes{Served: 100}, 0, nil}}},
		},
		{
			name:  "a host leaves its bytes in its former zone",
			hosts: []Host{east(bytes{Served: 200}), host("west", history.ByZone{"east": {Origin: 100}})},
			want: []ZoneBytes{
				{Zone: "east", Hosts: 1, Day: Saving{bytes{Origin: 100, Served: 200}, 100, new(0.5)}},
				{Zone: "west", Hosts: 1},
			},
		},
	} {
		t.Run(row.name, func(t *testing.T) {
			for i := range row.want {
				row.want[i].Month = row.want[i].Day
			}
			if got := SumZoneBytes(row.hosts, row.unlisted); !reflect.DeepEqual(got, row.want) {
				t.Errorf("got %+v\nwant %+v", got, row.want)
			}
		})
	}
}
