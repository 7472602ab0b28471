package storage

import (
	"bytes"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"mime"
	"mime/multipart"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/meshd-project/meshd/exchange/store"
)

// Buckets at Google and Azure hold blobs, also those that are uploaded in parts, and an upload that
// fails or is refused leaves nothing behind.
func TestGoogleAndAzure(t *testing.T) {
	for name, open := range map[string]func(*testing.T) *Bucket{"Google": googleBucket, "Azure": azureBucket} {
		for test, f := range map[string]func(*testing.T, store.Backend){"Keep": keepOpens, "KeepRefuses": keepRefuses, "KeepFails": keepFails, "KeepAtOnce": keepAtOnce, "Drop": dropForgets} {
			t.Run(name+" "+test, func(t *testing.T) { f(t, open(t)) })
		}
		t.Run(name+" claim", func(t *testing.T) {
			b := open(t)
			data := sample(1, smallPieces)
			if err := b.claim(t.Context(), digest.FromBytes(data)); err != nil {
				t.Fatal(err)
			}
			other := *b
			other.claimText = []byte("another seed")
			if err := other.claim(t.Context(), digest.FromBytes(data)); !errors.Is(err, ErrClaimed) {
				t.Errorf("claimed by another: %v", err)
			}
		})
		t.Run(name+" parts", func(t *testing.T) {
			b := open(t)
			data := sample(1, 2*minPart+100)
			keep(t, b, digest.FromBytes(data), data)
			wantBlobs(t, b, data)
		})
	}
}

// objectServer holds the objects of a bucket, and the parts of unfinished uploads.
type objectServer struct {
	mu      sync.Mutex
	objects map[string][]byte
	parts   map[string][]byte
}

func startObjectServer(t *testing.T, serve func(*objectServer, http.ResponseWriter, *http.Request)) string {
	s := &objectServer{objects: map[string][]byte{}, parts: map[string][]byte{}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		defer s.mu.Unlock()
		serve(s, w, r)
	}))
	t.Cleanup(server.Close)
	return strings.TrimPrefix(server.URL, "http://")
}

func googleBucket(t *testing.T) *Bucket {
	host := startObjectServer(t, (*objectServer).google)
	t.Setenv("STORAGE_EMULATOR_HOST", host)
	t.Setenv("GCE_METADATA_HOST", host) // Google's library must not look for another one
	return openBucket(t, "gs://layers")
}

func azureBucket(t *testing.T) *Bucket {
	t.Setenv("AZURE_STORAGE_ACCOUNT", "meshd")
	t.Setenv("AZURE_STORAGE_KEY", "a2V5")
	return openBucket(t, "azblob://layers?protocol=http&domain="+startObjectServer(t, (*objectServer).azure))
}

func openBucket(t *testing.T, url string) *Bucket {
	t.Helper()
	b, err := Open(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { b.Close() })
	return b
}

// google serves Google's JSON interface, and its XML interface for reads.
func (s *objectServer) google(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	key, isJSON := strings.CutPrefix(r.URL.Path, "/storage/v1/b/layers/o/")
	if !isJSON {
		key = strings.TrimPrefix(r.URL.Path, "/layers/")
	}
	data, exists := s.objects[key]
	switch {
	case r.URL.Path == "/part" && strings.HasSuffix(r.Header.Get("Content-Range"), "/*"):
		part, _ := io.ReadAll(r.Body)
		s.parts[q.Get("key")] = append(s.parts[q.Get("key")], part...)
		w.Header().Set("Range", fmt.Sprintf("bytes=0-%d", len(s.parts[q.Get("key")])-1))
		w.Header().Set("X-Http-Status-Code-Override", "308")
	case r.URL.Path == "/part":
		s.finish(w, r, q.Get("key"), io.MultiReader(bytes.NewReader(s.parts[q.Get("key")]), r.Body))
	case r.Method == http.MethodPost && s.objects[q.Get("name")] != nil && q.Get("ifGenerationMatch") == "0":
		w.WriteHeader(http.StatusPreconditionFailed)
	case r.Method == http.MethodPost && q.Get("uploadType") == "resumable":
		w.Header().Set("Location", "http://"+r.Host+"/part?key="+q.Get("name"))
		s.parts[q.Get("name")] = nil
	case r.Method == http.MethodPost:
		_, params, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
		parts := multipart.NewReader(r.Body, params["boundary"])
		_, _ = parts.NextPart() // the description
		content, err := parts.NextPart()
		if err != nil {
			w.WriteHeader(http.StatusBadRequest)
			return
		}
		s.finish(w, r, q.Get("name"), content)
	case !exists:
		w.WriteHeader(http.StatusNotFound)
	case r.Method == http.MethodDelete:
		delete(s.objects, key)
		w.WriteHeader(http.StatusNoContent)
	case isJSON:
		describe(w, key, data)
	default:
		http.ServeContent(w, r, "", time.Now(), bytes.NewReader(data))
	}
}

// finish stores an object, unless the client has gone away, and describes it.
func (s *objectServer) finish(w http.ResponseWriter, r *http.Request, key string, content io.Reader) {
	data, err := io.ReadAll(content)
	if err != nil || r.Context().Err() != nil {
		return
	}
	s.objects[key] = data
	describe(w, key, data)
}

func describe(w http.ResponseWriter, key string, data []byte) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(map[string]string{"name": key, "size": fmt.Sprint(len(data)), "updated": time.Now().Format(time.RFC3339)})
}

// azure serves Azure's interface for block blobs.
func (s *objectServer) azure(w http.ResponseWriter, r *http.Request) {
	key, part := strings.TrimPrefix(r.URL.Path, "/meshd/layers/"), r.URL.Query()
	data, exists := s.objects[key]
	body, err := io.ReadAll(r.Body)
	switch {
	case err != nil:
		return
	case r.Method == http.MethodPut && exists && r.Header.Get("If-None-Match") == "*":
		w.Header().Set("X-Ms-Error-Code", "BlobAlreadyExists")
		w.WriteHeader(http.StatusConflict)
	case r.Method == http.MethodPut && part.Get("comp") == "block":
		s.parts[path.Join(key, part.Get("blockid"))] = body
		w.WriteHeader(http.StatusCreated)
	case r.Method == http.MethodPut && part.Get("comp") == "blocklist":
		var list struct {
			IDs []string `xml:"Latest"`
		}
		if err := xml.Unmarshal(body, &list); err != nil {
			w.WriteHeader(http.StatusBadRequest)
			return
		}
		s.objects[key] = nil
		for _, id := range list.IDs {
			s.objects[key] = append(s.objects[key], s.parts[path.Join(key, id)]...)
		}
		w.WriteHeader(http.StatusCreated)
	case r.Method == http.MethodPut:
		s.objects[key] = body
		w.WriteHeader(http.StatusCreated)
	case !exists:
		w.Header().Set("X-Ms-Error-Code", "BlobNotFound")
		w.WriteHeader(http.StatusNotFound)
	case r.Method == http.MethodDelete:
		delete(s.objects, key)
		w.WriteHeader(http.StatusAccepted)
	default:
		if part := r.Header.Get("X-Ms-Range"); part != "" {
			r.Header.Set("Range", part)
		}
		w.Header().Set("X-Ms-Creation-Time", time.Now().UTC().Format(http.TimeFormat))
		http.ServeContent(w, r, "", time.Now(), bytes.NewReader(data))
	}
}
