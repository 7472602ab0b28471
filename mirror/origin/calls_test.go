package origin

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestCallsShareOneCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewCalls[int, int]()
		defer f.Close()
		var runs, shares atomic.Int32
		release := make(chan struct{})
		for range 50 {
			go func() {
				v, shared, err := f.Do(context.Background(), 1, func(context.Context) (int, error) {
					runs.Add(1)
					<-release
					return 42, nil
				})
				if v != 42 || err != nil {
					t.Errorf("got %d, %v", v, err)
				}
				if shared {
					shares.Add(1)
				}
			}()
		}
		synctest.Wait()
		close(release)
		synctest.Wait()
		if runs.Load() != 1 || shares.Load() != 49 {
			t.Fatalf("%d runs, %d shares", runs.Load(), shares.Load())
		}
		if n := len(f.open); n != 0 {
			t.Errorf("%d calls left", n)
		}
	})
}

func TestCallsOutliveTheirFirstCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewCalls[int, int]()
		defer f.Close()
		fn := func(ctx context.Context) (int, error) {
			select {
			case <-time.After(10 * time.Second):
				return 7, nil
			case <-ctx.Done():
				return 0, ctx.Err()
			}
		}
		impatient, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		errs := make(chan error, 2)
		go func() {
			_, _, err := f.Do(impatient, 1, fn)
			errs <- err
		}()
		synctest.Wait()
		go func() {
			v, shared, err := f.Do(t.Context(), 1, fn)
			if v != 7 || !shared {
				t.Errorf("second caller got %d, shared %v", v, shared)
			}
			errs <- err
		}()
		if err := <-errs; !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("first caller: %v", err)
		}
		if err := <-errs; err != nil {
			t.Fatalf("second caller: %v", err)
		}
	})
}

func TestCallsEndWithTheirLastCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewCalls[int, int]()
		defer f.Close()
		var ended atomic.Bool
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, _, err := f.Do(ctx, 1, func(ctx context.Context) (int, error) {
			<-ctx.Done()
			ended.Store(true)
			return 0, ctx.Err()
		})
		synctest.Wait()
		if !errors.Is(err, context.DeadlineExceeded) || !ended.Load() {
			t.Fatalf("error %v, ended %v", err, ended.Load())
		}
		// The next caller does not join the cancelled call.
		v, shared, err := f.Do(t.Context(), 1, func(context.Context) (int, error) { return 3, nil })
		if v != 3 || shared || err != nil {
			t.Fatalf("got %d, %v, %v", v, shared, err)
		}
	})
}

func TestCallsClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewCalls[int, int]()
		hang := func(ctx context.Context) (int, error) { <-ctx.Done(); return 0, ctx.Err() }
		done := make(chan error, 1)
		go func() {
			_, _, err := f.Do(t.Context(), 1, hang)
			done <- err
		}()
		synctest.Wait()
		f.Close()
		if err := <-done; !errors.Is(err, ErrClosed) {
			t.Fatalf("caller of a closed table: %v", err)
		}
		if _, _, err := f.Do(t.Context(), 1, hang); !errors.Is(err, ErrClosed) {
			t.Fatalf("after close: %v", err)
		}
	})
}
