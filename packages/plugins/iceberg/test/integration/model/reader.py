"""Reads one JSON request a line, and prints its rows in the form of meaning.ts.

{"table": FOLDER} is an Iceberg table, which DuckDB reads, or pyiceberg with "engine": "pyiceberg".
With "checksHistory", both first read every snapshot that has been current.
{"files": [PATH]} are Avro and Parquet files, which fastavro and Arrow read.
"""
import decimal
import glob
import importlib.util
import json
import math
import sys

import duckdb
import fastavro
import pyarrow as pa
import pyarrow.parquet as pq

MICROSECONDS = {"s": 1_000_000, "ms": 1000, "us": 1}
# The counts that files have for times: the kind of each, and its unit in days or microseconds.
COUNTS = {
    "date": ("date", 1),
    "time-millis": ("time", 1000),
    "time-micros": ("time", 1),
    "timestamp-millis": ("timestamp", 1000),
    "timestamp-micros": ("timestamp", 1),
}
# Python's dates end with the year 9999, so the counts are read as they are.
for name in [name for name in fastavro.read.LOGICAL_READERS if "decimal" not in name]:
    del fastavro.read.LOGICAL_READERS[name]


def plain(value, name=None):
    if value is None:
        return None
    if name in COUNTS:
        kind, unit = COUNTS[name]
        return f"{kind} {value * unit}"
    if isinstance(value, bool):
        return f"boolean {str(value).lower()}"
    if isinstance(value, float) and not math.isfinite(value):
        return f"number {json.dumps(value)}"
    if isinstance(value, (int, float, decimal.Decimal)):
        return f"number {value}"
    return f"bytes {value.hex()}" if isinstance(value, bytes) else f"text {value}"


def record(members):
    """Debezium writes a decimal without a fixed scale as a record."""
    if list(members) != ["scale", "value"]:
        return members
    unscaled = int.from_bytes(bytes.fromhex(members["value"].split(" ")[1]), "big", signed=True)
    return f"number {unscaled}e{-int(members['scale'].split(' ')[1])}"


def from_arrow(scalar):
    kind = scalar.type
    if not scalar.is_valid:
        return None
    if pa.types.is_struct(kind):
        return record({field.name: from_arrow(scalar[i]) for i, field in enumerate(kind)})
    if pa.types.is_list(kind) or pa.types.is_large_list(kind):
        return [from_arrow(item) for item in scalar.values]
    if pa.types.is_date32(kind):
        return f"date {scalar.value}"
    if pa.types.is_time(kind) or pa.types.is_timestamp(kind):
        return f"{'time' if pa.types.is_time(kind) else 'timestamp'} {scalar.value * MICROSECONDS[kind.unit]}"
    return plain(scalar.as_py())


def arrow_rows(table):
    return [from_arrow(row) for row in table.to_struct_array()] if table.num_rows else []


def from_avro(value, schema, named):
    if value is None:
        return None
    if isinstance(schema, list):
        branches = [branch for branch in schema if branch != "null"]
        return from_avro(value, branches[0], named) if len(branches) == 1 else plain(value)
    if isinstance(schema, str):
        return from_avro(value, named[schema], named) if schema in named else plain(value)
    if schema["type"] == "record":
        return record({field["name"]: from_avro(value[field["name"]], field["type"], named) for field in schema["fields"]})
    if schema["type"] == "array":
        return [from_avro(item, schema["items"], named) for item in value]
    return plain(value, schema.get("logicalType"))


def read_file(path):
    if path.endswith(".parquet"):
        return arrow_rows(pq.ParquetFile(path).read(use_threads=False))
    with open(path, "rb") as file:
        reader, named = fastavro.reader(file), {}
        schema = fastavro.parse_schema(json.loads(reader.metadata["avro.schema"]), named)
        return [from_avro(row, schema, named) for row in reader]


def read_with_pyiceberg(folder):
    from pyiceberg.table import StaticTable

    return arrow_rows(StaticTable.from_metadata(folder).scan().to_arrow())


checked_snapshots = set()


def check_history(folder):
    """Guarantee I3."""
    from pyiceberg.table import StaticTable

    table = StaticTable.from_metadata(folder)
    for snapshot in {entry.snapshot_id for entry in table.history()} - checked_snapshots:
        count = table.scan(snapshot_id=snapshot).to_arrow().num_rows
        other = database.execute(f"SELECT * FROM iceberg_scan('{folder}', snapshot_from_id={snapshot})").to_arrow_table().num_rows
        assert count == other, f"I3: pyiceberg reads {count} rows of snapshot {snapshot}, and DuckDB {other}"
        checked_snapshots.add(snapshot)


def open_duckdb():
    database = duckdb.connect(config={"autoinstall_known_extensions": False, "autoload_known_extensions": False, "threads": 1})
    for name in ("avro", "iceberg"):
        folder = importlib.util.find_spec(f"duckdb_extension_{name}").submodule_search_locations[0]
        database.execute(f"LOAD '{glob.glob(f'{folder}/**/{name}.duckdb_extension', recursive=True)[0]}'")
    database.execute("SET TimeZone = 'UTC'")
    return database


database = open_duckdb()
for line in sys.stdin:
    request = json.loads(line)
    try:
        if request.get("checksHistory"):
            check_history(request["table"])
        if request.get("engine") == "pyiceberg":
            rows = read_with_pyiceberg(request["table"])
        elif "table" in request:
            rows = arrow_rows(database.execute(f"SELECT * FROM iceberg_scan('{request['table']}')").to_arrow_table())
        else:
            rows = [row for path in request["files"] for row in read_file(path)]
        print(json.dumps({"rows": rows}), flush=True)
    except Exception as error:
        print(json.dumps({"error": repr(error)}), flush=True)
