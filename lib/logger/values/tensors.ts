/** Recognizes the tensors of TensorFlow.js, on which rankzero does not depend. */
import type { Tensor } from '../types.ts'

export function isTensor(value: unknown): value is Tensor {
  const { dataSync, arraySync, shape } = (value ?? {}) as Partial<Tensor>
  return typeof dataSync === 'function' && typeof arraySync === 'function' && Array.isArray(shape)
}

export const sizeOf = ({ shape }: Tensor): number => shape.reduce((size, length) => size * length, 1)
