// Streams rows as an Excel workbook (.xlsx). Unlike CSV, its cells are typed, so a string is never interpreted as a
// formula or a number, in any locale.

export type Row = readonly (string | number)[]

/** The limits of Excel, and of a ZIP file without ZIP64. */
const ROWS_MAX = 1_048_576
const CELL_LENGTH_MAX = 32_767
const BYTES_MAX = 2 ** 31
const CHUNK_LENGTH = 65_536
const TRUNCATED = '… (truncated: export as JSON lines for the full value)'
const FULL = 'The sheet is full, and further records are omitted: export them as CSV or JSON lines.'

const SCHEMAS = 'http://schemas.openxmlformats.org'
const MAIN = `xmlns="${SCHEMAS}/spreadsheetml/2006/main"`
const RELATIONS = `${SCHEMAS}/officeDocument/2006/relationships`
const MEDIA = 'application/vnd.openxmlformats-officedocument.spreadsheetml'
export const WORKBOOK_TYPE = `${MEDIA}.sheet`

const relation = ({ type, target }: { type: string; target: string }): string =>
  `<Relationships xmlns="${SCHEMAS}/package/2006/relationships"><Relationship Id="rId1" Type="${RELATIONS}/${type}" Target="${target}"/></Relationships>`

const FILES = {
  '[Content_Types].xml': `<Types xmlns="${SCHEMAS}/package/2006/content-types">
<Default Extension="rels" ContentType="application/vnd.openxmlformats-package.relationships+xml"/>
<Override PartName="/xl/workbook.xml" ContentType="${MEDIA}.sheet.main+xml"/>
<Override PartName="/xl/worksheets/sheet1.xml" ContentType="${MEDIA}.worksheet+xml"/></Types>`,
  '_rels/.rels': relation({ type: 'officeDocument', target: 'xl/workbook.xml' }),
  'xl/workbook.xml': `<workbook ${MAIN} xmlns:r="${RELATIONS}"><sheets><sheet name="Records" sheetId="1" r:id="rId1"/></sheets></workbook>`,
  'xl/_rels/workbook.xml.rels': relation({ type: 'worksheet', target: 'worksheets/sheet1.xml' })
}

function cellXml(cell: string | number): string {
  if (typeof cell === 'number') return `<c><v>${cell}</v></c>`
  const text = (cell.length > CELL_LENGTH_MAX ? cell.slice(0, CELL_LENGTH_MAX - TRUNCATED.length) + TRUNCATED : cell)
    // XML does not allow control characters, so workbooks use their own escape syntax.
    .replace(
      /[^\t\n\r -\ufffd]|_(?=x[\da-f]{4})/gi,
      (found) => `_x${found.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0')}_`
    )
    .replace(/[&<>\r]/g, (found) => `&#${found.charCodeAt(0)};`)
  return `<c t="inlineStr"><is><t xml:space="preserve">${text}</t></is></c>`
}

const rowXml = (row: Row): string => `<row>${row.map(cellXml).join('')}</row>`

/** `columns` maps each title to its width. The first chunk is yielded before any row is read. */
export async function* writeWorkbook(
  columns: Readonly<Record<string, number>>,
  rows: AsyncIterable<Row>
): AsyncGenerator<Uint8Array> {
  const { Zip, ZipDeflate } = await import('fflate')
  const written: Uint8Array[] = []
  const zip = new Zip((error, bytes) => {
    if (error) throw error
    written.push(bytes)
  })
  const open = (name: string) => {
    const file = new ZipDeflate(name, { level: 1 })
    zip.add(file)
    return file
  }
  for (const [name, text] of Object.entries(FILES)) open(name).push(Buffer.from(text), true)
  yield Buffer.concat(written.splice(0))
  const sheet = open('xl/worksheets/sheet1.xml')
  const widths = Object.values(columns).map(
    (width, at) => `<col min="${at + 1}" max="${at + 1}" width="${width}" customWidth="1"/>`
  )
  let piece = `<worksheet ${MAIN}><cols>${widths.join('')}</cols><sheetData>${rowXml(Object.keys(columns))}`
  let count = 1
  for await (const row of rows) {
    const isFull = ++count === ROWS_MAX || sheet.size > BYTES_MAX
    piece += rowXml(isFull ? [FULL] : row)
    if (isFull) break
    if (piece.length < CHUNK_LENGTH) continue
    sheet.push(Buffer.from(piece))
    piece = ''
    yield* written.splice(0)
  }
  sheet.push(Buffer.from(`${piece}</sheetData></worksheet>`), true)
  zip.end()
  yield* written
}
