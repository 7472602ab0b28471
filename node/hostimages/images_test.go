package hostimages

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"testing"

	"github.com/meshd-project/meshd/internal/oci"
)

// database returns a meta.db of containerd 1.6. Its namespace k8s.io has r.example:8443/team/app:v1, a name
// without a registry, and then 150 tags of docker.io/library/many. Its last image,
// docker.io/library/local:dev, was never pulled from that repository.
func database(t testing.TB) []byte {
	t.Helper()
	f, err := os.Open("testdata/meta.db.gz")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	r, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	data, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func TestImagesOfRealDatabase(t *testing.T) {
	list, err := readImages(bytes.NewReader(database(t)))
	if err != nil || len(list) != 151 {
		t.Fatalf("%d images: %v", len(list), err)
	}
	if want := (oci.Ref{Registry: "r.example:8443", Repository: "team/app"}); list[150].ref != want {
		t.Errorf("the oldest is %v, want %v", list[150].ref, want)
	}
}

// changingFile has its first page rewritten as soon as a bucket is read.
type changingFile []byte

func (f changingFile) ReadAt(b []byte, off int64) (int, error) {
	if len(b) > metaSize {
		clear(f[:headSize+metaSize])
	}
	return bytes.NewReader(f).ReadAt(b, off)
}

func TestDatabaseThatChangesIsNotBelieved(t *testing.T) {
	if list, err := readImages(changingFile(database(t))); !errors.Is(err, errChanged) || list != nil {
		t.Errorf("%d images: %v", len(list), err)
	}
}

func FuzzDamagedDatabase(f *testing.F) {
	whole := database(f)
	for page := 0; page < len(whole); page += 4096 {
		f.Add(uint(page+8+page/4096%24), []byte{0xff, 0xff})
	}
	f.Fuzz(func(t *testing.T, at uint, damage []byte) {
		data := bytes.Clone(whole)
		copy(data[at%uint(len(data)):], damage)
		list, err := readImages(bytes.NewReader(data))
		for _, i := range list {
			if err != nil || i.target.Validate() != nil || !oci.ValidRepository(i.ref.Repository) {
				t.Fatalf("%+v, %v", i, err)
			}
		}
	})
}
