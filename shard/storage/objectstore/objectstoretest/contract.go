package objectstoretest

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
	"testing"

	"github.com/troupedb/troupe/shard/storage/objectstore"
)

// CheckContract verifies that an empty store behaves as objectstore.Store says.
func CheckContract(t *testing.T, s objectstore.Store) {
	t.Run("objects", func(t *testing.T) { checkObjects(t, s) })
	t.Run("directories", func(t *testing.T) { checkDirectories(t, s) })
	t.Run("racing creates", func(t *testing.T) { checkRacingCreates(t, s) })
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func checkObjects(t *testing.T, s objectstore.Store) {
	ctx := t.Context()
	for _, data := range [][]byte{{}, []byte("small"), bytes.Repeat([]byte{7}, objectstore.MaxObjectBytes)} {
		if _, err := s.Get(ctx, "a/b"); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("Get of a missing object: %v", err)
		}
		must(t, s.Create(ctx, "a/b", data))
		if err := s.Create(ctx, "a/b", []byte("other")); !errors.Is(err, fs.ErrExist) {
			t.Errorf("Create of an existing object: %v", err)
		}
		if got, err := s.Get(ctx, "a/b"); err != nil || !bytes.Equal(got, data) {
			t.Errorf("Get returns %d bytes instead of %d, and the error %v", len(got), len(data), err)
		}
		must(t, s.Delete(ctx, "a/b"))
		must(t, s.Delete(ctx, "a/b"))
	}
	must(t, s.Create(ctx, "large", make([]byte, objectstore.MaxObjectBytes+1)))
	if _, err := s.Get(ctx, "large"); !errors.Is(err, objectstore.ErrTooLarge) {
		t.Errorf("Get of an object that is too large: %v", err)
	}
	must(t, s.Delete(ctx, "large"))
}

func checkDirectories(t *testing.T, s objectstore.Store) {
	ctx := t.Context()
	expect := func(dir string, want ...string) {
		t.Helper()
		if got, err := s.List(ctx, dir); err != nil || !slices.Equal(got, want) {
			t.Errorf("List(%q) = %q, %v; want %q", dir, got, err, want)
		}
	}
	expect("")
	names := []string{"p/2/b", "p/1/a", "p/1/b", "p/z", "pp", "q/a"}
	for _, name := range names {
		must(t, s.Create(ctx, name, []byte(name)))
	}
	expect("", "p/", "pp", "q/")
	expect("p/", "1/", "2/", "z")
	expect("p/1/", "a", "b")
	expect("missing/")
	if sizes, err := s.Sizes(ctx, "p/"); err != nil || len(sizes) != 1 || sizes["z"] != int64(len("p/z")) {
		t.Errorf("Sizes = %v, %v", sizes, err)
	}
	for _, name := range names {
		must(t, s.Delete(ctx, name))
	}
	expect("")
}

// checkRacingCreates verifies that exactly one of several writers of a name succeeds, and that its data stays.
func checkRacingCreates(t *testing.T, s objectstore.Store) {
	for round := range 10 {
		name, errs := fmt.Sprint("race/", round), make([]error, 8)
		var writers sync.WaitGroup
		for i := range errs {
			writers.Go(func() { errs[i] = s.Create(t.Context(), name, []byte{byte(i)}) })
		}
		writers.Wait()
		data, err := s.Get(t.Context(), name)
		must(t, err)
		for i, err := range errs {
			if won := i == int(data[0]); won && err != nil || !won && !errors.Is(err, fs.ErrExist) {
				t.Errorf("writer %d got %v, and the object is that of writer %d", i, err, data[0])
			}
		}
	}
}
