// Package objectstoretest has a store in memory for tests, and the test that every objectstore.Store must pass.
package objectstoretest

import (
	"context"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/troupedb/troupe/shard/storage/objectstore"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// Memory is an objectstore.Store in memory. The zero value is empty.
type Memory struct {
	mu       sync.Mutex
	objects  map[string][]byte
	capacity int64 // in bytes; 0 means unlimited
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
	if int64(len(data)) > m.available() {
		return syscall.ENOSPC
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

// Sizes implements objectstore.Store.
func (m *Memory) Sizes(ctx context.Context, dir string) (map[string]int64, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	sizes := map[string]int64{}
	for name, data := range m.objects {
		if rest, inside := strings.CutPrefix(name, dir); inside && !strings.Contains(rest, "/") {
			sizes[rest] = int64(len(data))
		}
	}
	return sizes, context.Cause(ctx)
}

// Available implements objectstore.Store.
func (m *Memory) Available(ctx context.Context) (int64, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.available(), context.Cause(ctx)
}

func (m *Memory) available() int64 {
	if m.capacity == 0 {
		return vfs.Unlimited
	}
	free := m.capacity
	for _, data := range m.objects {
		free -= int64(len(data))
	}
	return max(free, 0)
}

// SetCapacity limits the total size of the objects, in bytes.
func (m *Memory) SetCapacity(bytes int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.capacity = bytes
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
