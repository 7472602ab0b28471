// Command distribution is the registry of github.com/distribution/distribution, for tests that may
// install nothing. It is started like Debian's docker-registry, and reads the same configuration:
//
//	distribution serve CONFIG
//
// Unlike the project's own program, it has no drivers for cloud storage, which take minutes to
// compile. It has no TLS either.
package main

import (
	"context"
	"fmt"
	"net/http"
	"os"

	"github.com/distribution/distribution/v3/configuration"
	_ "github.com/distribution/distribution/v3/registry/auth/token"
	"github.com/distribution/distribution/v3/registry/handlers"
	_ "github.com/distribution/distribution/v3/registry/storage/driver/filesystem"
)

func main() {
	if len(os.Args) != 3 || os.Args[1] != "serve" {
		fmt.Fprintln(os.Stderr, "usage: distribution serve CONFIG")
		os.Exit(2)
	}
	fmt.Fprintln(os.Stderr, "distribution:", serve(os.Args[2]))
	os.Exit(1)
}

// serve runs the registry with the configuration at path, until that fails.
func serve(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	config, err := configuration.Parse(file)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return http.ListenAndServe(config.HTTP.Addr, handlers.NewApp(context.Background(), config))
}
