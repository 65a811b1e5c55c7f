"""Runs the SQL of its last argument in DuckDB, and prints the rows as JSON. A map becomes an object."""
import glob
import importlib.util
import json
import sys

import duckdb

database = duckdb.connect(config={"autoinstall_known_extensions": False, "autoload_known_extensions": False, "threads": 1})
for name in ("avro", "iceberg"):
    folder = importlib.util.find_spec(f"duckdb_extension_{name}").submodule_search_locations[0]
    database.execute(f"LOAD '{glob.glob(f'{folder}/**/{name}.duckdb_extension', recursive=True)[0]}'")

result = database.execute(sys.argv[-1])
names = [column[0] for column in result.description]
print(json.dumps([dict(zip(names, row)) for row in result.fetchall()], default=str))
