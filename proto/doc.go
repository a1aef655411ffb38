// Package proto holds the protobuf messages that nodes exchange or store, with one directory per version. The code that
// protoc-gen-go generates is checked in. Encoding and decoding helpers live next to the messages, so that callers do
// not need to import the protobuf library.
//
// After changing a .proto file, run proto/generate, which requires protoc.
package proto

//go:generate bash generate
