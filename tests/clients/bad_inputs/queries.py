"""Invalid requests, queries and files of SelectObjectContent. See table.py."""

from harness.raw_http import Request

from .table import Arena, case

HEADER = "<CSV><FileHeaderInfo>USE</FileHeaderInfo></CSV>"
GZIP = "<CompressionType>GZIP</CompressionType>"
VALID = {
    "Expression": "SELECT * FROM S3Object",
    "ExpressionType": "SQL",
    "InputSerialization": HEADER,
    "OutputSerialization": "<CSV/>",
}


def selecting(items: str) -> dict:
    return {"Expression": f"SELECT {items} FROM S3Object"}


def reading(text: str) -> dict:
    return {"InputSerialization": text}


def csv_with(name: str, value: str) -> dict:
    return reading(f"<CSV><{name}>{value}</{name}></CSV>")


# For each error code, the changes of a valid request that cause it. `key` names a file of the arena.
CHANGES = {
    "AmbiguousFieldName": [selecting("twin")],
    "CSVParsingError": [{"key": "unclosed"}],
    "CastFailed": [selecting("int(name)")],
    "EvaluatorInvalidArguments": [selecting("1 / 0")],
    "ExpressionTooLong": [selecting("1".ljust(256 * 1024))],
    "InvalidArgument": [{"select-type": "1"}],
    "InvalidCompressionFormat": [reading(HEADER + GZIP), reading(HEADER + GZIP.replace("GZIP", "ZSTD"))],
    "InvalidExpressionType": [{"ExpressionType": "XPATH"}],
    "InvalidFileHeaderInfo": [csv_with("FileHeaderInfo", "YES")],
    "InvalidJsonType": [reading("<JSON><Type>ARRAY</Type></JSON>")],
    "InvalidQuoteFields": [{"OutputSerialization": "<CSV><QuoteFields>NEVER</QuoteFields></CSV>"}],
    "InvalidRequestParameter": [
        csv_with("FieldDelimiter", '"'),
        csv_with("RecordDelimiter", "x" * 9),
        csv_with("QuoteCharacter", "ab"),
        reading("<Parquet/>" + GZIP),
        *({"ScanRange": bounds} for bounds in ("", "<Start>-1</Start>", "<Start>2</Start><End>1</End>")),
    ],
    "InvalidTextEncoding": [{"key": "latin-1"}, {"key": "utf-16"}],
    "JSONParsingError": [reading("<JSON/>")],
    "LikeInvalidInputs": [selecting("name LIKE '!' ESCAPE '!'")],
    "MalformedXML": [{"Unknown": "1"}],
    "MissingHeaders": [selecting("age")],
    "MissingRequiredParameter": [{name: None} for name in VALID],
    "NoSuchKey": [{"key": "missing"}],
    "ObjectSerializationConflict": [reading("<CSV/><JSON/>"), {"OutputSerialization": "<CSV/><JSON/>"}],
    "OverMaxRecordSize": [{"key": "long.gz", **reading(HEADER + GZIP)}],
    "ParquetParsingError": [reading("<Parquet/>")],
    "UnsupportedFunction": [selecting("md5(name)")],
    "UnsupportedScanRangeInput": [
        {"ScanRange": "<Start>1</Start>", **source}
        for source in (reading(HEADER + GZIP), reading("<JSON/>"), csv_with("AllowQuotedRecordDelimiter", "true"))
    ],
    "UnsupportedSyntax": [
        selecting("(" * 1000 + "1" + ")" * 1000),
        {"Expression": "SELECT 1 FROM S3Object GROUP BY 1"},
    ],
}


def invalid_select(arena: Arena, changes: dict) -> Request:
    elements = {**VALID, **changes}
    key, query = elements.pop("key", "table"), [("select", None), ("select-type", elements.pop("select-type", "2"))]
    content = "".join(f"<{name}>{text}</{name}>" for name, text in elements.items() if text is not None)
    body = f"<SelectObjectContentRequest>{content}</SelectObjectContentRequest>"
    return arena.signed("POST", key, query=query, body=body.encode())


for code, changes in CHANGES.items():
    each = {f"{code}-{number}": change for number, change in enumerate(changes)}
    case(0, 404 if code == "NoSuchKey" else 400, code, each=each, arena="tables")(invalid_select)
