// Apache Iceberg's REST catalog on 127.0.0.1, with its Java reader under /judge. Prints its port, and ends with its input.
import com.fasterxml.jackson.databind.ObjectMapper;
import jakarta.servlet.http.*;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.util.*;
import org.apache.hadoop.conf.Configuration;
import org.apache.iceberg.*;
import org.apache.iceberg.catalog.TableIdentifier;
import org.apache.iceberg.data.IcebergGenerics;
import org.apache.iceberg.data.InternalRecordWrapper;
import org.apache.iceberg.data.Record;
import org.apache.iceberg.expressions.Expression;
import org.apache.iceberg.expressions.Expressions;
import org.apache.iceberg.hadoop.HadoopTables;
import org.apache.iceberg.jdbc.JdbcCatalog;
import org.apache.iceberg.rest.*;
import org.apache.iceberg.util.ByteBuffers;
import org.apache.iceberg.util.NaNUtil;
import org.eclipse.jetty.ee10.servlet.*;
import org.eclipse.jetty.server.Server;

public class IcebergJudge extends HttpServlet {
  static final JdbcCatalog catalog = new JdbcCatalog();
  static final Configuration hadoop = new Configuration();

  public static void main(String[] args) throws Exception {
    // The default file system keeps checksums in files that other writers do not update.
    hadoop.set("fs.file.impl", "org.apache.hadoop.fs.RawLocalFileSystem");
    catalog.setConf(hadoop);
    catalog.initialize("judge", Map.of("uri", "jdbc:sqlite::memory:", "warehouse", args[0], "clients", "1", "jdbc.schema-version", "V1"));
    var context = new ServletContextHandler();
    context.addServlet(new ServletHolder(new RESTCatalogServlet(new RESTCatalogAdapter(catalog))), "/*");
    context.addServlet(new ServletHolder(new IcebergJudge()), "/judge/*");
    var server = new Server(new InetSocketAddress("127.0.0.1", 0));
    server.setHandler(context);
    server.start();
    System.out.println(server.getURI().getPort());
    System.in.read();
    System.exit(0);
  }

  @Override
  protected void doGet(HttpServletRequest request, HttpServletResponse response) throws IOException {
    try {
      String name = request.getParameter("table");
      Table table = name.contains("/") ? new HadoopTables(hadoop).load(name) : catalog.loadTable(TableIdentifier.parse(name));
      Object result = switch (request.getPathInfo()) {
        case "/rows" -> read(table, Expressions.alwaysTrue());
        case "/files" -> files(table);
        default -> wrongFilters(table);
      };
      response.getOutputStream().write(new ObjectMapper().writeValueAsBytes(plain(result)));
    } catch (RuntimeException error) {
      response.setStatus(500);
      error.printStackTrace(response.getWriter());
    }
  }

  static List<Record> read(Table table, Expression filter) throws IOException {
    var rows = new ArrayList<Record>();
    try (var found = IcebergGenerics.read(table).where(filter).build()) {
      found.forEach(rows::add);
    }
    return rows;
  }

  static List<Object> files(Table table) throws IOException {
    var files = new ArrayList<Object>();
    try (var tasks = table.newScan().includeColumnStats().planFiles()) {
      for (var task : tasks) {
        var file = task.file();
        var metrics = Arrays.asList(file.valueCounts(), file.nullValueCounts(), file.nanValueCounts(), file.lowerBounds(), file.upperBounds());
        files.add(Map.of("partition", task.spec().partitionToPath(file.partition()), "rows", file.recordCount(), "metrics", metrics));
      }
    }
    return files;
  }

  /** Looks up each value of each primitive column. A wrong bound or partition makes the reader skip rows. */
  static List<String> wrongFilters(Table table) throws IOException {
    var wrong = new ArrayList<String>();
    var rows = read(table, Expressions.alwaysTrue());
    var internal = new InternalRecordWrapper(table.schema().asStruct());
    for (var column : table.schema().columns()) {
      if (column.type().isNestedType()) continue;
      var accessor = table.schema().accessorForField(column.fieldId());
      var counts = new HashMap<Object, Integer>();
      for (var row : rows) counts.merge(accessor.get(internal.wrap(row)), 1, Integer::sum);
      for (var value : counts.keySet()) {
        String name = column.name();
        var filter = value == null ? Expressions.isNull(name) : NaNUtil.isNaN(value) ? Expressions.isNaN(name) : Expressions.equal(name, value);
        if (read(table, filter).size() != counts.get(value)) wrong.add(filter.toString());
      }
    }
    return wrong;
  }

  /** Values that JSON lacks become text, and bytes become hexadecimal. */
  static Object plain(Object value) {
    var object = new TreeMap<String, Object>();
    // The reader adds the position of each row of a file that has position deletes.
    if (value instanceof Record row) row.struct().fields().stream().filter(field -> field.fieldId() != MetadataColumns.ROW_POSITION.fieldId())
        .forEach(field -> object.put(field.name(), plain(row.getField(field.name()))));
    else if (value instanceof Map<?, ?> map) map.forEach((key, item) -> object.put(plain(key).toString(), plain(item)));
    else if (value instanceof List<?> list) return list.stream().map(IcebergJudge::plain).toList();
    else if (value instanceof ByteBuffer bytes) return plain(ByteBuffers.toByteArray(bytes));
    else if (value instanceof byte[] bytes) return HexFormat.of().formatHex(bytes);
    else if (value instanceof Long number && Math.abs((double) number) < 0x1p53) return value;
    else if (value == null || value instanceof Boolean || value instanceof Integer || value instanceof Float || value instanceof Double) return value;
    else return value.toString();
    return object;
  }
}
