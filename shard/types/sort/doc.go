// Package sort holds the step with which SORT reads a collection of any type. SORT
// itself is a program: coordinator/saga/sort.go.
package sort
