package meshsize

import (
	"reflect"
	"testing"
)

// A size that Lowered forgets would leave a path of large meshes untested.
func TestEverySizeIsLowered(t *testing.T) {
	usual, lowered := reflect.ValueOf(Default()), reflect.ValueOf(Lowered())
	for i := range usual.NumField() {
		if got, limit := lowered.Field(i).Int(), usual.Field(i).Int(); got <= 0 || got >= limit {
			t.Errorf("%s is lowered from %d to %d", usual.Type().Field(i).Name, limit, got)
		}
	}
}
