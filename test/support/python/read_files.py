"""Prints the rows of Avro and Parquet files, one JSON list for each file. Values that JSON lacks become text."""
import json
import sys

import fastavro
import pyarrow.parquet


def plain(value):
    if isinstance(value, dict):
        return {str(key): plain(item) for key, item in value.items()}
    if isinstance(value, list):
        return [plain(item) for item in value]
    if isinstance(value, bytes):
        return value.hex()
    if isinstance(value, int) and abs(value) > 2**53:
        return str(value)
    return value


for name in sys.argv[1:]:
    if name.endswith(".avro"):
        with open(name, "rb") as file:
            rows = list(fastavro.reader(file))
    else:
        rows = pyarrow.parquet.ParquetFile(name).read().to_pylist(maps_as_pydicts="strict")
    print(json.dumps(plain(rows), default=str))
