/** Escapes one segment of a path. */
export function segment(field: string, text: string): string {
  if (!text || text === "." || text === "..") throw new TypeError(`${field} must not be empty, "." or ".."`);
  return encodeURIComponent(text);
}
