package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/troupedb/troupe/bench/load/target"
)

const (
	// entrySize is the length of a dataset's key plus that of its value, in bytes.
	entrySize = 1000
	// keysPerBatch is the number of keys in each MSET and MGET.
	keysPerBatch = 1000
)

// dataset is the data that a cluster holds while a node joins or fails. Every key has a different value, which can be
// computed from its number.
type dataset struct{ keys int }

func (dataset) entry(n int) (key, value string) {
	key = fmt.Sprintf("data:%011d", n)
	return key, strings.Repeat(key, entrySize/len(key))[:entrySize-len(key)]
}

// replaceAll deletes all keys of the cluster and writes the dataset.
func (d dataset) replaceAll(ctx context.Context, e target.Endpoint) error {
	c, err := dial(ctx, e)
	if err != nil {
		return err
	}
	defer c.close()
	if _, err := c.do("FLUSHALL"); err != nil {
		return err
	}
	for first := 0; first < d.keys; first += keysPerBatch {
		args := []string{"MSET"}
		for n := first; n < min(first+keysPerBatch, d.keys); n++ {
			key, value := d.entry(n)
			args = append(args, key, value)
		}
		if _, err := c.do(args...); err != nil {
			return err
		}
	}
	return nil
}

// countLost reads all keys of the dataset, and returns how many of them are missing or have a wrong value.
func (d dataset) countLost(ctx context.Context, e target.Endpoint) (lost int, err error) {
	c, err := dial(ctx, e)
	if err != nil {
		return 0, err
	}
	defer c.close()
	for first := 0; first < d.keys; first += keysPerBatch {
		args, want := []string{"MGET"}, []string{}
		for n := first; n < min(first+keysPerBatch, d.keys); n++ {
			key, value := d.entry(n)
			args, want = append(args, key), append(want, value)
		}
		got, err := c.do(args...)
		if err != nil {
			return 0, err
		}
		if len(got.Elems) != len(want) {
			return 0, fmt.Errorf("MGET of %d keys returned %d values", len(want), len(got.Elems))
		}
		for i, v := range got.Elems {
			if string(v.Text) != want[i] {
				lost++
			}
		}
	}
	return lost, nil
}

// lossError returns an error if any keys were lost.
func (d dataset) lossError(lost int) error {
	if lost == 0 {
		return nil
	}
	return fmt.Errorf("%d of %d keys are missing or have a wrong value", lost, d.keys)
}
