// The html template tag, which builds Preact elements without a compile step.
import { h } from 'preact'
import htm from 'htm'

export const html = htm.bind(h)
