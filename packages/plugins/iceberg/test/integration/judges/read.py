"""read.py CATALOG_URI SCANS: prints the types and rows that pyiceberg reads for each scan, as JSON."""
import json
import math
import sys

from pyiceberg.catalog.rest import RestCatalog
from pyiceberg.io.pyarrow import PyArrowFileIO
from pyiceberg.table import StaticTable


def plain(value):
    if isinstance(value, dict):
        return {name: plain(item) for name, item in sorted(value.items())}
    if isinstance(value, (list, tuple)):
        return [plain(item) for item in value]
    if isinstance(value, bytes):
        return value.hex()
    if value is None or isinstance(value, int) and abs(value) < 2**53 or isinstance(value, float) and math.isfinite(value):
        return value
    return str(value)


def read(scan):
    name = scan["table"]
    table = StaticTable.from_metadata(name) if "/" in name else RestCatalog("judge", uri=sys.argv[1]).load_table(name)
    if "properties" in scan:
        table.io = PyArrowFileIO(scan["properties"])
    found = table.scan(row_filter=scan.get("filter", "true")).to_arrow()
    types = {field.name: f"{field.type}{'' if field.nullable else ' not null'}" for field in found.schema}
    return {"types": types, "rows": plain(found.to_pylist())}


print(json.dumps([read(scan) for scan in json.loads(sys.argv[2])]))
