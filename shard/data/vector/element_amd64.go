package vector

// A kernel adds up one term for each pair of components in n bytes. n must be a positive multiple of kernelBlock.
type kernel func(x, y *byte, n int) float64

const kernelBlock = 64

// kernels holds the functions that sum products and squared differences. They require AVX2 and FMA, and also F16C,
// which every processor with the other two has.
var kernels = [...]struct{ products, squares kernel }{
	ElementFloat32:  {productsFloat32, squaresFloat32},
	ElementFloat64:  {productsFloat64, squaresFloat64},
	ElementFloat16:  {productsFloat16, squaresFloat16},
	ElementBFloat16: {productsBFloat16, squaresBFloat16},
	ElementInt8:     {productsInt8, squaresInt8},
	ElementUint8:    {productsUint8, squaresUint8},
}

func productsFloat32(x, y *byte, n int) float64
func squaresFloat32(x, y *byte, n int) float64
func productsFloat64(x, y *byte, n int) float64
func squaresFloat64(x, y *byte, n int) float64
func productsFloat16(x, y *byte, n int) float64
func squaresFloat16(x, y *byte, n int) float64
func productsBFloat16(x, y *byte, n int) float64
func squaresBFloat16(x, y *byte, n int) float64
func productsInt8(x, y *byte, n int) float64
func squaresInt8(x, y *byte, n int) float64
func productsUint8(x, y *byte, n int) float64
func squaresUint8(x, y *byte, n int) float64

// sumBlocks applies the kernel to as many bytes as it can, and returns their number.
func (k kernel) sumBlocks(x, y []byte) (sum float64, n int) {
	n = len(x) &^ (kernelBlock - 1)
	if n == 0 || !hasAVX2 {
		return 0, 0
	}
	return k(&x[0], &y[:n][0], n), n
}

func (e Element) dot(x, y []byte) float64 {
	sum, n := kernels[e].products.sumBlocks(x, y)
	if n < len(x) {
		sum += e.portableDot(x[n:], y[n:])
	}
	return sum
}

func (e Element) squaredDistance(x, y []byte) float64 {
	sum, n := kernels[e].squares.sumBlocks(x, y)
	if n < len(x) {
		sum += e.portableSquaredDistance(x[n:], y[n:])
	}
	return sum
}
