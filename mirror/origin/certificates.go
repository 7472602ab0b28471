package origin

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"

	"github.com/meshd-project/meshd/internal/fileperm"
	"github.com/meshd-project/meshd/internal/renewed"
	"github.com/meshd-project/meshd/internal/runtimes/hostmirrors"
	"github.com/meshd-project/meshd/internal/textfile"
)

// connections has the transports for a registry and for the hosts that it refers to. They use the
// certificates that Registry names.
type connections struct {
	all      *transports
	withCert *transports // with the client certificate, for the registry itself; nil if there is none
}

// to returns the transports for the registry itself (own) or for another host.
func (c connections) to(own bool) *transports {
	if own && c.withCert != nil {
		return c.withCert
	}
	return c.all
}

func (c connections) closeIdle() {
	for _, ts := range []*transports{c.all, c.withCert} {
		if ts != nil {
			ts.CloseIdle()
		}
	}
}

// files returns the files that connector reads.
func (r Registry) files() []string {
	var out []string
	for _, f := range []string{r.CA, r.Cert, r.Key} {
		if f != "" {
			out = append(out, f)
		}
	}
	return out
}

// connector returns a function that reads the certificate files and makes new transports. That
// function closes the idle connections of the transports that it made before. Requests in progress
// go on. The CAs of host replace those of r.
func (r Registry) connector(dial dialer, host hostmirrors.Access) func() (connections, error) {
	var before connections
	return func() (connections, error) {
		trust, err := r.tls()
		if err != nil {
			return connections{}, err
		}
		if len(host.CAs) > 0 {
			trust.RootCAs = hostAuthorities(host.CAs)
		}
		withCert, err := r.certificate(trust)
		if err != nil {
			return connections{}, err
		}
		before.closeIdle()
		before = connections{all: newTransports(dial, trust)}
		if withCert != nil {
			before.withCert = newTransports(dial, withCert)
		}
		return before, nil
	}
}

// tls returns the TLS configuration for the registry, without the client certificate.
func (r Registry) tls() (*tls.Config, error) {
	cfg := &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: r.Insecure}
	if r.CA == "" {
		return cfg, nil
	}
	var err error
	cfg.RootCAs, err = Authorities(r.CA)
	return cfg, err
}

// AuthoritiesFrom returns the authorities of a file as Authorities does, and reads the file again when
// it changes.
func AuthoritiesFrom(path string) (*renewed.Value[*x509.CertPool], error) {
	return renewed.New(func() (*x509.CertPool, error) { return Authorities(path) }, path)
}

// Authorities returns the system's certificate authorities and those of a PEM or DER file.
func Authorities(path string) (*x509.CertPool, error) {
	pool := systemAuthorities()
	if err := addAuthorities(pool, path); err != nil {
		return nil, fmt.Errorf("read CA: %w", err)
	}
	return pool, nil
}

func systemAuthorities() *x509.CertPool {
	pool, err := x509.SystemCertPool()
	if err != nil {
		return x509.NewCertPool() // no system roots
	}
	return pool
}

func addAuthorities(pool *x509.CertPool, path string) error {
	raw, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	certs, err := textfile.Certificates(raw)
	if len(certs) == 0 {
		return fmt.Errorf("%s: %w", path, err)
	}
	if err != nil {
		log.Warnw("ignoring damaged certificates", "file", path, "err", err)
	}
	for _, c := range certs {
		pool.AddCert(c)
	}
	return nil
}

// certificate returns the TLS configuration trust with the client certificate added, or nil if no
// client certificate is configured.
func (r Registry) certificate(trust *tls.Config) (*tls.Config, error) {
	if r.Cert == "" {
		return nil, nil
	}
	key, err := fileperm.ReadCredentials(r.Key, maxCredentials)
	if err != nil {
		return nil, fmt.Errorf("read client key: %w", err)
	}
	cert, err := os.ReadFile(r.Cert)
	if err != nil {
		return nil, fmt.Errorf("read client certificate: %w", err)
	}
	pair, err := textfile.KeyPair(cert, key)
	if err != nil {
		return nil, fmt.Errorf("client certificate %s and key %s: %w", r.Cert, r.Key, err)
	}
	cfg := trust.Clone()
	cfg.Certificates = []tls.Certificate{pair}
	return cfg, nil
}
