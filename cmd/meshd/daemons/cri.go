package daemons

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// CRI is the path of the socket by which the kubelet and crictl pull with containerd or CRI-O.
// This package talks to the socket itself, because most hosts have no crictl. Its two small calls
// do not need the libraries of gRPC and Kubernetes.
type CRI string

// Check implements Puller.
func (c CRI) Check(ctx context.Context) error { return c.call(ctx, "ImageFsInfo", nil) }

// Pull implements Puller. A made-up login stands for a pod's pull secret.
func (c CRI) Pull(ctx context.Context, image string, login Login) error {
	// The numbers are those of PullImageRequest, ImageSpec and AuthConfig in runtime.v1.
	request := field(1, field(1, []byte(image)))
	switch login {
	case NoLogin: // an empty login keeps containerd from using those in its settings
		request = append(request, field(2, nil)...)
	case MadeUpLogin:
		auth := append(field(1, []byte(madeUpUser)), field(2, []byte(madeUpPassword))...)
		request = append(request, field(2, auth)...)
	}
	return c.call(ctx, "PullImage", request)
}

func field(number protowire.Number, value []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), value)
}

// call calls a method of the image service, and ignores its result.
func (c CRI) call(ctx context.Context, method string, message []byte) error {
	transport := &http.Transport{
		Protocols: new(http.Protocols),
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", string(c))
		},
	}
	transport.Protocols.SetUnencryptedHTTP2(true)
	defer transport.CloseIdleConnections()

	const uncompressed = 0
	frame := slices.Concat(binary.BigEndian.AppendUint32([]byte{uncompressed}, uint32(len(message))), message)
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://localhost/runtime.v1.ImageService/"+method, bytes.NewReader(frame))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/grpc")
	req.Header.Set("Te", "trailers")
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if _, err := io.Copy(io.Discard, resp.Body); err != nil {
		return err
	}
	get := func(name string) string { return cmp.Or(resp.Trailer.Get(name), resp.Header.Get(name)) }
	if get("Grpc-Status") == "0" {
		return nil
	}
	text, _ := url.PathUnescape(get("Grpc-Message"))
	return errors.New(cmp.Or(text, "the socket does not speak the CRI"))
}
