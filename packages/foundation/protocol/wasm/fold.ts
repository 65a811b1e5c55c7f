// The inner loop of src/records/folded-crc.ts, in AssemblyScript: `node scripts/generate/wasm.ts` compiles this file into
// src/generated/quick-fold.ts.

/** To byte i of `data` it adds bytes i, i + 2751 and i + 4508 of `history`. `length` is a multiple of 64. */
export function fold(data: usize, history: usize, length: usize): void {
  for (const end = data + length; data < end; data += 64, history += 64) {
    // Offsets within an instruction must be constants.
    v128.store(
      data,
      sum(v128.load(data, 0), v128.load(history, 0), v128.load(history, 0 + 2751), v128.load(history, 0 + 4508)),
      0
    )
    v128.store(
      data,
      sum(v128.load(data, 16), v128.load(history, 16), v128.load(history, 16 + 2751), v128.load(history, 16 + 4508)),
      16
    )
    v128.store(
      data,
      sum(v128.load(data, 32), v128.load(history, 32), v128.load(history, 32 + 2751), v128.load(history, 32 + 4508)),
      32
    )
    v128.store(
      data,
      sum(v128.load(data, 48), v128.load(history, 48), v128.load(history, 48 + 2751), v128.load(history, 48 + 4508)),
      48
    )
  }
}

function sum(a: v128, b: v128, c: v128, d: v128): v128 {
  return v128.xor(v128.xor(a, b), v128.xor(c, d))
}
