package search

import (
	"bytes"
	"compress/gzip"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func writeFiles(t *testing.T, content []byte, names ...string) (dir string) {
	dir = t.TempDir()
	for _, name := range names {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestWordNet(t *testing.T) {
	text := "  1 A license\n00000190 03 n 01 hash_slot 0 000 | a Part of the keys; small  \n"
	dir := writeFiles(t, []byte(text), "data.noun", "data.verb", "data.adj", "data.adv")
	c, err := loadText(Options{WordNet: dir, Documents: 3}, 1)
	if err != nil {
		t.Fatal(err)
	}
	want := []string{"word", "hash_slot", "class", "03", "offset", "190", "gloss", "a Part of the keys; small"}
	q := c.queries[twoWords][0].args[2]
	if c.Len() != 3 || !slices.Equal(c.documents[0][2:], want) || q != "part keys" {
		t.Errorf("got the documents %q and the query %q", c.documents, q)
	}
}

func TestFashionMNIST(t *testing.T) {
	var file bytes.Buffer
	w := gzip.NewWriter(&file)
	w.Write([]byte{0, 0, 8, 3, 0, 0, 0, 4, 0, 0, 0, 28, 0, 0, 0, 28})
	for _, slope := range []byte{0, 3, 1, 2} {
		w.Write(bytes.Repeat([]byte{1, slope}, 28*28/2))
	}
	w.Close()
	dir := writeFiles(t, file.Bytes(), "train-images-idx3-ubyte.gz", "t10k-images-idx3-ubyte.gz")
	c, err := loadVectors(Options{FashionMNIST: dir, Vectors: 10}, 1)
	if err != nil {
		t.Fatal(err)
	}
	for workload, want := range map[string][]string{
		nearestEF10: {"ft:1", "ft:3", "ft:2", "ft:0"}, nearestFiltered: {"ft:3", "ft:0"},
	} {
		if got := c.queries[workload][1].nearest; !slices.Equal(got, want) {
			t.Errorf("%s expects %v, want %v", workload, got, want)
		}
	}
}
