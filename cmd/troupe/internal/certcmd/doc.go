// Package certcmd implements `troupe cert`, which creates, renews and rotates the certificates and the secret of a
// cluster. It works only on local files.
package certcmd
