//go:build !amd64

package vector

func dotFloat32(x, y []byte) float32 { return portableDotFloat32(x, y) }

func dotInt8(x, y []byte) int32 { return portableDotInt8(x, y) }

func (e Element) dot(x, y []byte) float64 { return e.portableDot(x, y) }

func (e Element) squaredDistance(x, y []byte) float64 { return e.portableSquaredDistance(x, y) }
