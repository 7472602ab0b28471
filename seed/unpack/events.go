package unpack

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"
)

// maxEvents is how many events dockerd remembers, in memory.
const maxEvents = 256

// dockerEvent is an entry in dockerd's log of events.
type dockerEvent struct {
	Type, Action string
	Actor        struct {
		ID         string
		Attributes map[string]string
	}
	TimeNano int64
}

// claimed returns the name of the image that somebody has asked for or deleted, or "".
func (e dockerEvent) claimed() string {
	switch e.Type + " " + e.Action {
	case "image pull", "image load", "image delete":
		return e.Actor.ID
	case "container create":
		return e.Actor.Attributes["image"]
	}
	return ""
}

// claims reads dockerd's events, because a pull by digest leaves no trace on an image that dockerd
// has. The cursor is the time of the last event that was read. If dockerd still has that event, it
// has all later ones.
func (d *dockerClient) claims(ctx context.Context, cursor int64) (claims, error) {
	if d.podman {
		return claims{}, nil
	}
	until := time.Now().UnixNano()
	if until < cursor { // the clock was set back
		return claims{gap: true}, nil
	}
	resp, err := d.do(ctx, http.MethodGet, "/events?since="+eventTime(max(cursor, 1))+"&until="+eventTime(until), login{})
	if err != nil {
		return claims{}, err
	}
	defer resp.Body.Close()
	got, count := claims{gap: true}, 0
	for events := json.NewDecoder(io.LimitReader(resp.Body, maxAnswer)); ; count++ {
		var e dockerEvent
		if err := events.Decode(&e); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return claims{}, err
		}
		got.cursor = e.TimeNano
		if e.TimeNano == cursor {
			got.gap = false
		} else if name := e.claimed(); name != "" {
			got.names = append(got.names, name)
		}
	}
	if cursor == 0 { // the log was empty, so it is complete unless it is full
		got.gap = count >= maxEvents
	}
	return got, nil
}

func eventTime(nano int64) string { return fmt.Sprintf("%d.%09d", nano/1e9, nano%1e9) }
