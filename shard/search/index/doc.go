// Package index is an in-memory inverted index of documents.
package index
