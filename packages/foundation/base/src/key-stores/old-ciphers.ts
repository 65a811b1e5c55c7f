// Decryption with RC2 (RFC 2268) and RC4, which node:crypto no longer offers. Java 8, OpenSSL 1.1 and cert-manager
// protect stores with them.

/** The table PITABLE of RFC 2268. */
const PI = Buffer.from(
  'd978f9c419ddb5ed28e9fd794aa0d89dc67e37832b76538e624c6488448bfba2179a59f587b34f1361456d8d09817d32bd8f40eb86b77b0bf09521225c6b4e82' +
    '54d66593ce60b21c7356c014a78cf1dc1275ca1f3bbee4d1423dd430a33cb6266fbf0eda4669075727f21d9bbc944303f811c7f690ef3ee706c3d52fc8661ed7' +
    '08e8eade8052eef784aa72ac354d6a2a961ad2715a1549744b9fd05e0418a4ecc2e0416e0f51cbcc2491af50a1f47039997c3a8523b8b47afc02365b25559731' +
    '2d5dfa98e38a92ae05df2910676cbac9d300e6cfe19ea82c6316013f58e289a90d38341bab33ffb0bb480c5fb9b1cd2ec5f3db47e5a59c770aa62068fe7fc1ad',
  'hex'
)
const BLOCK_BYTES = 8
const ROTATIONS = [1, 2, 3, 5]

/**
 * RC2 in CBC mode, with all bits of the key effective. Throws a RangeError for wrong padding, which a wrong key causes.
 */
export function decryptRc2(key: Buffer, iv: Buffer, bytes: Buffer): Buffer {
  const words = rc2KeyWords(key)
  const plain = Buffer.alloc(bytes.length)
  for (let at = 0; at < bytes.length; at += BLOCK_BYTES) {
    const block = Uint16Array.from([0, 2, 4, 6], (offset) => bytes.readUInt16LE(at + offset))
    decryptBlock(block, words)
    const before = at === 0 ? iv : bytes.subarray(at - BLOCK_BYTES)
    for (const [index, word] of block.entries())
      plain.writeUInt16LE(word ^ before.readUInt16LE(index * 2), at + index * 2)
  }
  const padding = plain.at(-1) ?? 0
  if (padding < 1 || padding > BLOCK_BYTES) throw new RangeError('the padding is wrong')
  return plain.subarray(0, -padding)
}

function rc2KeyWords(key: Buffer): Uint16Array {
  const expanded = Buffer.concat([key], 128)
  const size = key.length
  for (let at = size; at < 128; at++) expanded[at] = PI[(expanded[at - 1] + expanded[at - size]) & 0xff]
  expanded[128 - size] = PI[expanded[128 - size]]
  for (let at = 127 - size; at >= 0; at--) expanded[at] = PI[expanded[at + 1] ^ expanded[at + size]]
  return Uint16Array.from({ length: 64 }, (_, index) => expanded.readUInt16LE(index * 2))
}

function decryptBlock(block: Uint16Array, words: Uint16Array): void {
  for (let round = 15; round >= 0; round--) {
    for (let index = 3; index >= 0; index--) {
      const first = block[(index + 3) % 4]
      const second = block[(index + 2) % 4]
      const third = block[(index + 1) % 4]
      const rotated = (block[index] >>> ROTATIONS[index]) | (block[index] << (16 - ROTATIONS[index]))
      block[index] = rotated - words[round * 4 + index] - (first & second) - (~first & third)
    }
    if (round !== 11 && round !== 5) continue
    for (let index = 3; index >= 0; index--) block[index] -= words[block[(index + 3) % 4] & 63]
  }
}

export function decryptRc4(key: Buffer, bytes: Buffer): Buffer {
  const state = Uint8Array.from({ length: 256 }, (_, index) => index)
  let other = 0
  const swap = (index: number, step: number): void => {
    const value = state[index]
    other = (other + value + step) & 0xff
    state[index] = state[other]
    state[other] = value
  }
  for (let index = 0; index < 256; index++) swap(index, key[index % key.length])
  other = 0
  const plain = Buffer.alloc(bytes.length)
  for (let at = 0; at < bytes.length; at++) {
    const index = (at + 1) & 0xff
    swap(index, 0)
    plain[at] = bytes[at] ^ state[(state[index] + state[other]) & 0xff]
  }
  return plain
}
