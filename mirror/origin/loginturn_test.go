package origin

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

// noTurns denies each turn after a moment.
type noTurns struct{}

func (noTurns) Take(context.Context, Login) (LoginTurn, error) {
	time.Sleep(time.Millisecond)
	return LoginTurn{}, ErrPeersRefused
}

func TestPeersPauseNoClientWithTheSamePassword(t *testing.T) {
	file := filepath.Join(t.TempDir(), "credentials")
	if err := os.WriteFile(file, []byte("seed:secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		registry := &passwordCounter{tokens: true}
		registry.accepts.Store(true)
		c, _ := New(Config{Transport: registry, LoginTurns: noTurns{}, Registries: []Registry{{Host: "h.example", Credentials: file}}})
		defer c.Close()
		own := make(chan error, 1)
		go func() { own <- requestAsOperator(t.Context(), c, "app") }()
		synctest.Wait()
		if err := requestAsOperator(WithUserAgent(t.Context(), "docker"), c, "app"); err != nil {
			t.Errorf("the client that needs the same token got %v", err)
		}
		if err := <-own; !errors.Is(err, ErrPeersRefused) {
			t.Errorf("the node got %v", err)
		}
		time.Sleep(minTokenTTL)
		if err := requestAsOperator(t.Context(), c, "blob:app"); errors.Is(err, ErrLoginPaused) {
			t.Errorf("the client's layer got %v", err)
		}
	})
}

func TestAccountDoesNotDependOnThePassword(t *testing.T) {
	account := func(line string) string {
		header, _ := fromLine("", line)
		return accountOf("h.example", header)
	}
	if account("ann:one") != account("ann:two") || account("ann:one") == account("bob:one") {
		t.Error("the account does not stand for the user alone")
	}
	if accountOf("h.example", "Bearer YTpi") != accountOf("h.example", "Bearer Yjpi") {
		t.Error("the account depends on a token")
	}
}
