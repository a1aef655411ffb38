// Package objectstoretest has a store in memory for tests, and the test that every objectstore.Store must pass.
package objectstoretest

import (
	"context"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/troupedb/troupe/shard/storage/objectstore"
)

// Memory is an objectstore.Store in memory. The zero value is empty.
type Memory struct {
	mu      sync.Mutex
	objects map[string][]byte
}

// Create implements objectstore.Store.
func (m *Memory) Create(ctx context.Context, name string, data []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := context.Cause(ctx); err != nil {
		return err
	}
	if _, exists := m.objects[name]; exists {
		return fs.ErrExist
	}
	if m.objects == nil {
		m.objects = map[string][]byte{}
	}
	m.objects[name] = slices.Clone(data)
	return nil
}

// Get implements objectstore.Store.
func (m *Memory) Get(ctx context.Context, name string) ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	data, exists := m.objects[name]
	switch {
	case !exists:
		return nil, fs.ErrNotExist
	case len(data) > objectstore.MaxObjectBytes:
		return nil, objectstore.ErrTooLarge
	}
	return slices.Clone(data), context.Cause(ctx)
}

// List implements objectstore.Store.
func (m *Memory) List(ctx context.Context, dir string) (names []string, _ error) {
	for _, name := range m.Names() {
		if rest, inside := strings.CutPrefix(name, dir); inside {
			names = append(names, strings.SplitAfterN(rest, "/", 2)[0])
		}
	}
	return slices.Compact(names), context.Cause(ctx)
}

// Delete implements objectstore.Store.
func (m *Memory) Delete(ctx context.Context, name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.objects, name)
	return context.Cause(ctx)
}

// Names returns the names of all objects, in order.
func (m *Memory) Names() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Sorted(maps.Keys(m.objects))
}

// Replace overwrites an existing object, as damage would.
func (m *Memory) Replace(name string, data []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.objects[name] = data
}
