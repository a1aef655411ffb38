// Package troupev1 contains version 1 of Troupe's protobuf messages.
package troupev1
