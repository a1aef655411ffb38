// Package resptest provides a RESP server for tests, in the style of net/http/httptest.
//
// A test supplies a function that returns the reply to each command, so it can simulate a server that returns errors,
// sends wrong replies, responds slowly or disconnects. The server records every command, so a test can verify what a
// driver really sent.
package resptest
