/** Unlike `data[name] = value`, this replaces an accessor, and is safe for the name `__proto__`. */
export function assign(data: object, name: string, value: unknown): void {
  const plain = { value, writable: true, enumerable: true, configurable: true };
  Object.defineProperty(data, name, plain);
}
