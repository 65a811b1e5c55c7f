import java.io.*;
import java.nio.charset.StandardCharsets;
import java.text.*;
import java.util.*;
import java.util.regex.*;

/** Prints the JDK's result for each line of input: an operation and its arguments, each as hexadecimal UTF-16. */
public class Oracle {
  public static void main(String[] args) throws IOException {
    Locale.setDefault(Locale.US);
    TimeZone.setDefault(TimeZone.getTimeZone("UTC"));
    var input = new BufferedReader(new InputStreamReader(System.in));
    var output = new StringBuilder(Runtime.version().feature() + "\n");
    for (String line; (line = input.readLine()) != null; ) {
      String[] call = Arrays.stream(line.split(" ", -1))
          .map(hex -> new String(HexFormat.of().parseHex(hex), StandardCharsets.UTF_16LE)).toArray(String[]::new);
      String result;
      try {
        result = run(call);
      } catch (ParseException error) {
        result = "unparseable";
      } catch (RuntimeException error) {
        result = "invalid";
      }
      output.append(HexFormat.of().formatHex(result.getBytes(StandardCharsets.UTF_16LE))).append('\n');
    }
    System.out.print(output);
  }

  static String run(String[] call) throws ParseException {
    switch (call[0]) {
      case "double":
        return Double.toString(Double.parseDouble(call[1]));
      case "float":
        return Float.toString((float) Double.parseDouble(call[1]));
      case "hashOrder":
        var map = new HashMap<String, String>();
        for (String key : call[1].split(",")) map.put(key, key);
        return String.join(",", map.keySet());
      case "matches":
        return String.valueOf(Pattern.matches(call[1], call[2]));
      case "replaceAll":
        return call[2].replaceAll(call[1], call[3]);
      case "replaceFirst":
        return call[2].replaceFirst(call[1], call[3]);
      case "split":
        return String.join("|", call[2].split(call[1], -1));
      case "format":
        var writer = new SimpleDateFormat(call[1]);
        int offset = Integer.parseInt(call[3]);
        if (offset != 0) writer.setTimeZone(new SimpleTimeZone(offset, "local"));
        return writer.format(new Date(Long.parseLong(call[2])));
      case "parse":
        var reader = new SimpleDateFormat(call[1]);
        var start = new GregorianCalendar();
        start.setTimeInMillis(Long.parseLong(call[3]));
        start.add(Calendar.YEAR, -80);
        reader.set2DigitYearStart(start.getTime());
        return String.valueOf(reader.parse(call[2]).getTime());
      default:
        throw new Error(call[0]);
    }
  }
}
